// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
internal import KMSModel

/// Transit stores all versions of a key, with their chains, in one storage entry.
enum OpenBaoKeySize {
    /// The default of Raft's `max_entry_size`, in bytes. A web server's policy cannot read the actual one.
    static var defaultLimit: Int { 1 << 20 }

    /// Whether the server's message says that an entry would exceed the limit.
    static func isExceeded(_ message: String) -> Bool { message.contains("value being too large") }

    static func remedy(forKey name: String, _ path: OpenBaoPath) -> String {
        let key: String = path.inRootNamespace("keys/\(name)")
        return "Transit stores all versions of a key and their chains in one entry of limited size. To delete the old"
            + " ones permanently, let N be the oldest version that is still in use, and run"
            + " `bao write \(key)/config min_encryption_version=N min_decryption_version=N` and"
            + " `bao write \(key)/trim min_available_version=N`."
    }

    /// An estimate of the bytes that a version or a certificate adds to the entry, which is JSON.
    fileprivate static func bytes(of object: KeyDescription) -> Int {
        guard object.type == .certificate else {
            // The numbers of the private key are decimal.
            return 500 + (object.publicKey?.count ?? 0) * (object.type == .rsa ? 11 : 3)
        }
        let notesCertificate: Int = object.chainNotes.map { 400 + $0.utf8.count } ?? 0
        return ((object.value?.count ?? 0) + notesCertificate) * 4 / 3
    }
}

extension OpenBaoTransit {
    /// It warns from half of the limit.
    package func sizeWarnings(for objects: [KeyDescription]) -> [KeySizeWarning] {
        let keys: [String: [KeyDescription]] = Dictionary(grouping: objects) { String($0.id.text.prefix { $0 != "/" }) }
        return keys.sorted { $0.key < $1.key }.compactMap { name, parts in
            let percent: Int = parts.map(OpenBaoKeySize.bytes).reduce(0, +) * 100 / OpenBaoKeySize.defaultLimit
            guard percent >= 50 else { return nil }
            let versions: Int = parts.count { $0.type != .certificate }
            return KeySizeWarning(
                key: name,
                detail: "the \(versions) versions of \(name) fill about \(percent)% of Raft's default max_entry_size;"
                    + " at the limit, rotations and renewals fail",
                remedy: OpenBaoKeySize.remedy(forKey: name, path))
        }
    }
}
