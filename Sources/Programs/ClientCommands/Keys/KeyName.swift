import HTTP
import RoostClient

/// A key or prefix as a user has written it: the one rule for odd names, under both of the
/// program's names.
///
/// A leading slash is dropped. Servers redirect a path with `//`, `.` or `..` to its clean form, so
/// that is what such a name reads, watches and locks. But a transaction can store a key under any
/// name: an export and a read of one key find those too, and the deletion of a prefix takes only
/// those, since `app/$UNSET/` must not delete `app/`. All other characters are the name's own.
package struct KeyName {
    package let written: String
    /// The name after its path was cleaned; nil if `..` leads out of the keys, to another route.
    private let cleaned: String?

    package init(_ text: String) {
        let scalars = text.unicodeScalars
        written = String(scalars.dropFirst(scalars.first == "/" ? 1 : 0))
        let route = APIRequest.keyRoute
        guard case .moved(let location) = ConsulClient.target(route + APIRequest.escaped(written))
        else {
            cleaned = written
            return
        }
        guard case .path(let path, _) = ConsulClient.target(location),
            (path + "/".utf8).starts(with: route.utf8)
        else {
            cleaned = nil
            return
        }
        cleaned = String(decoding: path.dropFirst(route.utf8.count), as: UTF8.self)
    }

    /// Whether no path leads to the name as it is written.
    var isOdd: Bool { !ConsulClient.hasExactPath(key: written) }

    package var clean: String {
        get throws(CommandFailure) {
            guard let cleaned else { throw .usage("'\(written)' leads out of the keys; remove ..") }
            return cleaned
        }
    }

    /// The longest prefix that both forms begin with, and that a path leads to.
    var prefixOfBothForms: String {
        let pairs = zip(written.unicodeScalars, (cleaned ?? written).unicodeScalars)
        var shared = String.UnicodeScalarView(pairs.prefix(while: ==).map(\.0))
        while !shared.isEmpty, !ConsulClient.hasExactPath(key: String(shared)) {
            shared.removeLast()
        }
        return String(shared)
    }

    func isPrefixInEitherForm(of key: [UInt8]) -> Bool {
        key.starts(with: written.utf8) || key.starts(with: (cleaned ?? written).utf8)
    }
}
