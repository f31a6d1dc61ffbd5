internal import FoundationEssentials
package import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

extension OpenBaoTransit {
    /// Each version is a key of its own. The latest has the name as its label, an older one also its number.
    func descriptions(of key: OpenBaoKey, name: String, in context: LibraryContext) -> [KeyDescription] {
        guard let type = OpenBaoKeyType.named(key.type), key.isDerived != true else {
            let id = KeyID(OpenBaoKeyID(name: name, version: key.latestVersion).text)
            return [
                KeyDescription(
                    id: id, name: name, unsupportedType: (key.isDerived == true ? "derived " : "") + key.type)
            ]
        }
        // Whoever rotates a key every minute leaves many behind.
        guard (1...Int(Int32.max)).contains(key.latestVersion) else { return [] }
        let first = max(1, key.firstForDecryption ?? 1, key.latestVersion - 999)
        guard first <= key.latestVersion else { return [] }
        var found: [KeyDescription] = []
        for version in first...key.latestVersion {
            let id = OpenBaoKeyID(name: name, version: version)
            var description = KeyDescription(
                id: KeyID(id.text), name: version == key.latestVersion ? name : id.text, type: type.type,
                operations: type.operations(signs: version >= key.firstForSigning ?? 0))
            description.bits = type.bits > 0 ? type.bits : key.size.map { min(max($0, 0), 1 << 20) * 8 }
            description.curve = type.curve
            description.state = key.isDeleted == true ? .deleted : .active
            description.isProtected = key.allowsDeletion != true
            description.isChangeable = false
            description.isLocal = key.isImported != true
            description.attributes = ["id": Array(id.text.utf8)]
            if key.isExportable == true { description.allowPlainExport() }
            let parts = key.versions?["\(version)"]
            description.creationTime = parts?.creationTime
            do {
                description.publicKey = try parts?.publicKey.map { try OpenBaoTransit.publicKey($0, type, in: context) }
                found.append(description)
                guard let chain = parts?.certificateChain, !chain.isEmpty else { continue }
                found += try certificates(chain, of: description, in: context)
            } catch {
                Log.warning("key \(id.text) cannot be read: \(error)")
            }
        }
        return found
    }

    package func outcome(of specification: KeySpecification) -> KeyDescription? {
        guard let type = try? OpenBaoKeyType(specification, doing: "") else { return nil }
        var key = specification.outcome(with: type.operations(signs: true), storesAttributes: false)
        key.isProtected = !specification.isDestroyable
        if specification.operations.contains(.export) { key.allowPlainExport() }
        return key
    }

    /// DER SubjectPublicKeyInfo.
    private static func publicKey(
        _ text: String, _ type: OpenBaoKeyType, in context: LibraryContext
    ) throws -> [UInt8] {
        if type.curve == .ed25519, let point = Data(base64Encoded: text) {
            let parts = PublicKey.Components.ec(
                parameters: try EllipticCurve.ed25519.ecParameters(), point: Array(point))
            return try PublicKey(parts, in: context).subjectPublicKeyInfo()
        }
        if let set = ParameterSet.of(type.type, bits: type.bits), let bytes = Data(base64Encoded: text) {
            return try set.subjectPublicKeyInfo(Array(bytes))
        }
        return try PublicKey.subjectPublicKeyInfo(pem: text, in: context)
    }

    /// The key's own certificate has its label and id. Those of the issuers follow it, under labels of their own.
    private func certificates(
        _ chain: String, of key: KeyDescription, in context: LibraryContext
    ) throws -> [KeyDescription] {
        var certificates = try KeyFile(Secret(chain), in: context).certificates
        let notes = OpenBaoChainNotes.take(from: &certificates, in: context)
        return certificates.enumerated().map { place, der in
            var certificate = KeyDescription(
                id: KeyID("\(key.id.text)/\(place)"),
                name: place == 0 ? key.name : IssuerLabel.text(place, of: key.name),
                type: .certificate, operations: [])
            certificate.value = der
            certificate.isChangeable = false
            if place == 0 { (certificate.attributes, certificate.chainNotes) = (key.attributes, notes) }
            return certificate
        }
    }
}

extension KeyDescription {
    /// Transit exports a key without wrapping it.
    fileprivate mutating func allowPlainExport() {
        operations = KeyOperations(operations.values.union([.export]))
        isNeverExportable = false
        attributes["sensitive"] = Array("false".utf8)
    }
}

extension OpenBaoKeyType {
    fileprivate func operations(signs isSigning: Bool) -> KeyOperations {
        var operations: Set<KeyOperation> = []
        switch type {
        case .rsa:
            operations.formUnion([.verify, .encrypt, .decrypt])
            if isSigning { operations.insert(.sign) }
        case _ where type.isAsymmetric:
            operations.insert(.verify)
            if isSigning { operations.insert(.sign) }
        case .hmac:
            operations.insert(.macVerify)
            if isSigning { operations.insert(.macGenerate) }
        case .aes: operations.insert(.decrypt)
        default: break
        }
        return KeyOperations(operations)
    }
}
