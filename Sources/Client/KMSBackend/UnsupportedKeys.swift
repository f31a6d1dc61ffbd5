// SPDX-License-Identifier: Apache-2.0
internal import KMSModel

// A key that the module cannot use stays in listings, so that the log, doctor and kmsctl can name it.

extension KeyDescription {
    package init(id: KeyID, name: String, unsupportedType: String) {
        self.init(id: id, name: name, type: .other, operations: [])
        self.unsupportedType = String(unsupportedType.prefix(60))
    }
}

extension BackendError {
    /// The error of a backend that finds the type of a key while it reads it.
    package init(key name: String, unsupportedType type: String) {
        self.init(
            .notFound, "the module cannot use the key \(name): its type is \(type.prefix(60))",
            cause: .unsupportedType(type), remedy: "Use a key of another type, such as RSA or EC.")
    }
}

extension [KeyDescription] {
    /// Names the keys that the module cannot use; nil if there are none.
    package var unsupportedKeysWarning: String? {
        let names = compactMap { key in key.unsupportedType.map { "\(key.name) (\($0))" } }
        guard !names.isEmpty else { return nil }
        let more = names.count > 20 ? ", and \(names.count - 20) more (see `kmsctl key list`)" : ""
        return "the module cannot use these keys: " + names.prefix(20).joined(separator: ", ") + more
    }
}
