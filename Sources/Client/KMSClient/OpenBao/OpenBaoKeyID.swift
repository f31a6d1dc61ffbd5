internal import KMSBackend

/// `NAME/VERSION`, the id of one version of a key: a rotation makes another key, and who holds a handle means the old one.
/// Of certificates `NAME/VERSION/PLACE`, where the place is that in the chain.
struct OpenBaoKeyID: Hashable {
    let name: String
    let version: Int
    /// The key itself, and no certificate.
    private(set) var isWhole = true

    init(name: String, version: Int) {
        self.name = name
        self.version = version
    }

    /// nil when it is none.
    init?(_ text: String) {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        guard (2...3).contains(parts.count), OpenBaoKeyID.isName(parts[0]), let version = Int(parts[1]), version > 0
        else {
            return nil
        }
        self.init(name: String(parts[0]), version: version)
        isWhole = parts.count == 2
    }

    init(_ key: KeyID, doing: String) throws(BackendError) {
        guard key.kind == .stored, let id = OpenBaoKeyID(key.text) else {
            throw BackendError(.invalid, "\(doing): \(key) is not a Transit key")
        }
        self = id
    }

    var text: String { "\(name)/\(version)" }

    /// Letters, digits and `_`, between them also `-` and `.`. Any other name is a path that does not exist.
    static func isName(_ name: some StringProtocol) -> Bool {
        let bytes = Array(name.utf8)
        func isWord(_ byte: UInt8) -> Bool {
            switch byte {
            case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, UInt8(ascii: "_"): true
            default: false
            }
        }
        guard let first = bytes.first, let last = bytes.last, isWord(first), isWord(last) else { return false }
        return bytes.allSatisfy { isWord($0) || $0 == UInt8(ascii: "-") || $0 == UInt8(ascii: ".") }
    }
}
