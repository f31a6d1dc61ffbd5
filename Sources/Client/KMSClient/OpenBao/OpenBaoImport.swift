internal import FoundationEssentials
package import KMSBackend
internal import KMSModel
package import KMSSupport
internal import KMSTransport
internal import OpenSSLCrypto

extension OpenBaoTransit {
    /// The key travels encrypted, with a key that only the KMS can use.
    package func importKey(
        _ specification: KeySpecification, value: Secret, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        let doing = "import a key"
        guard specification.type != .certificate else {
            return try attach(value, specification, doing: "import a certificate", deadline: deadline)
        }
        let type = try OpenBaoKeyType(specification, doing: doing)
        let name = try freeName(for: specification, doing: doing, deadline: deadline)
        // For its first import the KMS makes an RSA key of 4096 bits, which may take a while. That costs the import itself no
        // time.
        let began = Deadline.now
        let answer = try wrappingKey(doing: doing)
        let deadline = deadline.postponed(since: began)
        let context = try libraryContext(doing: doing)
        var body = JSONText()
        body.add("type", type.name)
        body.add("hash_function", "SHA256")
        if specification.operations.contains(.export) { body.add("exportable", raw: Array("true".utf8)) }
        do {
            if let pem = try OpenBaoTransit.publicKey(value, type, in: context) {
                body.add("public_key", pem)
            } else {
                let wrapped = try OpenBaoTransit.wrap(value, type, for: answer.publicKey, in: context)
                body.add("ciphertext", base64: wrapped)
                // This cannot be allowed later.
                body.add("allow_rotation", raw: Array("true".utf8))
            }
        } catch {
            throw BackendError(.invalid, "\(doing): \(error)")
        }
        try order("keys/\(name)/import", body, doing: doing, deadline: deadline)
        return try made(name, as: specification, doing: doing, deadline: deadline)
    }

    package func prepareImport(_ specification: KeySpecification, deadline: Deadline) throws(BackendError) {
        struct Granted: Decodable { var capabilities: [String] }
        let doing = "import a key"
        let needed = path.inPolicy("keys/\(try freeName(for: specification, doing: doing, deadline: deadline))/import")
        // A token without the default policy cannot read its capabilities.
        let granted = try BackendError.ignoring(.forbidden) { () throws(BackendError) -> OpenBaoAnswer<Granted> in
            var body = JSONText()
            body.add("paths", [needed])
            return try session.call(KMSCall(path: path.ownCapabilities, doing: doing), fields: body, deadline: deadline)
        }
        guard granted?.data.capabilities.contains(where: { $0 == "update" || $0 == "root" }) != false else {
            throw BackendError(.forbidden, "\(doing): the token lacks the capability update on \(needed)")
        }
        _ = try wrappingKey(doing: doing)
    }

    func wrappingKey(doing: String) throws(BackendError) -> OpenBaoWrappingKey {
        do throws(BackendError) {
            return try call(
                "wrapping_key", method: .get, as: OpenBaoWrappingKey.self, doing: doing,
                deadline: Deadline(milliseconds: 60_000))
        } catch {
            throw naming(path.transit("wrapping_key"), in: error)
        }
    }

    /// PEM, if that is what somebody brings; nil: it is a private or a secret key.
    private static func publicKey(
        _ value: Secret, _ type: OpenBaoKeyType, in context: LibraryContext
    ) throws(CryptoError) -> String? {
        guard type.type.isAsymmetric else { return nil }
        var der = value.withBytes { Array($0) }
        defer { der.withUnsafeMutableBytes { Secret.wipe($0) } }
        guard (try? PublicKey(subjectPublicKeyInfo: der, in: context)) != nil else { return nil }
        return try value.withBytes { bytes throws(CryptoError) in try PEM.text("PUBLIC KEY", bytes) }.text
    }

    /// A new AES key by OAEP, and the key by that one.
    static func wrap(
        _ value: Secret, _ type: OpenBaoKeyType, for recipient: String, in context: LibraryContext
    ) throws -> [UInt8] {
        let isPair = type.type.isAsymmetric
        let material = isPair ? try PrivateKey(der: value, in: context).pkcs8() : value
        return try PublicKey(pem: recipient, in: context).wrap(material)
    }

    /// A certificate belongs to the key that has its label as name.
    private func attach(
        _ certificate: Secret, _ specification: KeySpecification, doing: String, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        let label = specification.attributes["label"].map { String(decoding: $0, as: UTF8.self) }
        guard let name = label ?? specification.name,
            let key = try keys(name, deadline).last(where: { $0.type != .certificate })
        else {
            throw BackendError(
                .invalid, "\(doing): the KMS stores a certificate with its key; use the key's label")
        }
        try setCertificates([certificate.withBytes { Array($0) }], notes: nil, of: key.id, deadline: deadline)
        return try describe(KeyID("\(key.id.text)/0"), deadline: deadline)
    }
}

struct OpenBaoWrappingKey: Decodable {
    /// PEM.
    var publicKey: String

    private enum CodingKeys: String, CodingKey { case publicKey = "public_key" }
}
