internal import KMSBackend

/// The parts of `KeyID.text` at AWS: `REFERENCE`, and `REFERENCE@LABEL` for the second and later labels of one key. So the
/// object of a key keeps its handle whatever happens to its aliases.
struct AWSKeyName {
    /// The `KeyId` of requests: the key ID, or the key ARN if the key was named by an ARN.
    let reference: String
    let label: String?

    init(_ key: KeyID) {
        let parts = key.text.split(separator: "@", maxSplits: 1)
        reference = parts.first.map(String.init) ?? ""
        label = parts.count > 1 ? String(parts[1]) : nil
    }

    init(_ reference: String, label: String? = nil) {
        self.reference = reference
        self.label = label
    }

    var key: KeyID { KeyID(label.map { "\(reference)@\($0)" } ?? reference) }

    /// The key ID, which is also the end of a key ARN.
    var id: String { reference.split(separator: "/").last.map(String.init) ?? reference }

    /// Whether a label can be an alias: `alias/aws/…` is AWS's own.
    static func isAlias(_ label: String) -> Bool {
        (1...250).contains(label.utf8.count) && !label.hasPrefix("aws/") && label.utf8.allSatisfy(isAliasByte)
    }

    private static func isAliasByte(_ byte: UInt8) -> Bool {
        let letter = byte | 0x20
        return (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(letter)
            || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) || "/_-".utf8.contains(byte)
    }
}
