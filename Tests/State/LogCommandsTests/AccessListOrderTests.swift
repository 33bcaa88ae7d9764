import Bytes
import LogCommands
import Testing

@Suite struct AccessListOrderTests {
    /// Parses entries such as "digest=a=3", with the permissions as a number.
    private static func list(_ text: String) -> [ACLEntry] {
        text.split(separator: " ").map { entry in
            let parts = entry.split(separator: "=").map { ByteString(String($0)) }
            return ACLEntry(
                permissions: Permissions(rawValue: Int32(parts[2].text) ?? 0),
                identity: Identity(scheme: parts[0], id: parts[1])
            )
        }
    }

    @Test(arguments: [
        ("digest=a=31", "world=anyone=31"), ("digest=a=1", "digest=a=3"), ("digest=a=31", ""),
        ("digest=a=3", "digest=a=2 world=anyone=1"), ("digest=a=1", "digest=b=1 digest=a=1"),
        ("ip=10.1.0.0/16=1", "ip=10.0.0.0/8=1"), ("ip=10.1.2.3=1", "ip=10.1.2.9/24=1"),
    ])
    func `one list is narrower`(narrow: String, wide: String) {
        #expect(Self.list(narrow).grantsNothing(beyond: Self.list(wide)))
        #expect(!Self.list(wide).grantsNothing(beyond: Self.list(narrow)))
    }

    @Test(arguments: [
        ("digest=a:old=31", "digest=a:new=31"), ("digest=a=31", "digest=b=31 world=anyone=1"),
        ("digest=a=1", "sasl=a=1"), ("ip=10.0.0.0/8=1", "ip=11.0.0.0/8=1"),
        ("ip=0.0.0.0/0=1", "digest=a=1"),
    ])
    func `neither list is narrower`(one: String, other: String) {
        #expect(!Self.list(one).grantsNothing(beyond: Self.list(other)))
        #expect(!Self.list(other).grantsNothing(beyond: Self.list(one)))
    }
}
