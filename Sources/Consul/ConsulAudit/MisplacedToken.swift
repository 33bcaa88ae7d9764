import Bytes

/// A script that appends `&token=` to a path, or `?token=` to a query, makes its secret a part of a
/// name.
package enum MisplacedToken {
    private static let mark = Array("token=".utf8)

    /// The name with an ellipsis for all that follows `token=`, in any case.
    package static func cut(from name: String) -> String {
        let bytes = Array(name.utf8)
        let start = bytes.indices.first { index in
            bytes[index...].starts(with: mark) { $0.lowercased == $1 }
        }
        guard let start else { return name }
        return String(decoding: bytes[..<(start + mark.count)], as: UTF8.self) + "…"
    }
}
