// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
internal import KMSModel
package import KMSSupport
internal import KMSTransport
internal import OpenSSLCrypto

/// A KMS that can import a further version of a key.
package protocol VersionImport: Sendable {
    /// Imports a private key that takes over the name. Older versions stay usable.
    func importVersion(_ specification: KeySpecification, value: Secret, deadline: Deadline) throws(BackendError)
        -> KeyDescription
}

extension OpenBaoTransit: VersionImport {
    /// Transit refuses this for a key that it has generated or rotated.
    package func importVersion(_ specification: KeySpecification, value: Secret, deadline: Deadline)
        throws(BackendError) -> KeyDescription
    {
        let doing: String = "import a key version"
        let type: OpenBaoKeyType = try OpenBaoKeyType(specification, doing: doing)
        try check(specification)
        let name: String = specification.name ?? ""
        let recipient: String = try wrappingKey(doing: doing).publicKey
        let context: LibraryContext = try libraryContext(doing: doing)
        var body: JSONText = JSONText()
        body.add("hash_function", "SHA256")
        do {
            body.add("ciphertext", base64: try OpenBaoTransit.wrap(value, type, for: recipient, in: context))
        } catch {
            throw BackendError(.invalid, "\(doing): \(error)")
        }
        try order("keys/\(name)/import_version", body, doing: doing, deadline: deadline)
        return try made(name, as: specification, doing: doing, deadline: deadline)
    }
}
