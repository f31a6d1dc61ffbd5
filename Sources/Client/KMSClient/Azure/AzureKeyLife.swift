// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport
internal import OpenSSLCrypto

extension AzureKeyVault {
    func check(_ specification: KeySpecification) throws(BackendError) {
        let isRSA = specification.type == .rsa && [2_048, 3_072, 4_096].contains(specification.bits ?? 0)
        guard isRSA || AzureCurve.of(specification.curve) != nil else {
            throw BackendError(
                .unsupported,
                "unsupported key type: with Azure, use RSA with 2048, 3072 or 4096 bits, P-256, P-384, P-521 or secp256k1"
            )
        }
        guard !operations(of: specification).isEmpty else {
            throw BackendError(.unsupported, "an Azure key must permit signing or decryption")
        }
        _ = try newName(for: specification, doing: "create a key")
    }

    /// Under a name that exists, Azure would create a new version, and servers would switch to it.
    private func freeName(for specification: KeySpecification, _ deadline: Deadline) throws(BackendError) -> String {
        try check(specification)
        let name = try newName(for: specification, doing: "create a key")
        guard try BackendError.ignoring(.notFound, body: { () throws(BackendError) in try key(name, deadline) }) == nil
        else {
            throw BackendError(.conflict, "the key \"\(name)\" already exists", remedy: "Choose another name.")
        }
        return name
    }

    private func operations(of specification: KeySpecification) -> [String] {
        let decrypts = specification.type == .rsa && specification.operations.contains(.decrypt)
        return (specification.operations.contains(.sign) ? ["sign", "verify"] : [])
            + (decrypts ? ["encrypt", "decrypt"] : [])
    }

    func outcome(of specification: KeySpecification) -> KeyDescription? {
        specification.outcome(with: KeyOperations(azure: operations(of: specification)), storesAttributes: true)
    }

    func generate(_ specification: KeySpecification, deadline: Deadline) throws(BackendError) -> KeyDescription {
        let name = try freeName(for: specification, deadline)
        var body = JSONText()
        body.add("kty", specification.type.rawValue + (settings.createsHSMKeys ? "-HSM" : ""))
        body.add("key_ops", operations(of: specification))
        if let exponent = specification.publicExponent, exponent != 65_537 { body.add("public_exponent", exponent) }
        try add(tags(of: specification), to: &body)
        return try create(name, specification.curve, bits: specification.bits, body, deadline)
    }

    func rotate(wholeKey: String, deadline: Deadline) throws(BackendError) -> KeyDescription {
        let name = try name(ofWholeKey: wholeKey)
        let current = try key(name, deadline)
        guard current.managed != true else {
            throw BackendError(
                .unsupported, "\(name) is the key of a certificate", remedy: "Renew the certificate in Azure.")
        }
        let old = try description(of: current)
        var body = JSONText()
        body.add("kty", current.key.kty)
        body.add("key_ops", current.key.key_ops ?? [])
        let start = current.attributes?.created.map { max(0, $0) }
        let lifetime = old.endSeconds.flatMap { end in start.flatMap { end > $0 ? min(end - $0, 1 << 32) : nil } }
        try add(AzureTags.tags(after: current.tags), lifetime: lifetime, to: &body)
        let new = try create(name, old.curve, bits: old.bits, body, deadline)
        do {
            try removeLabels(of: current, deadline)
        } catch var failure {
            failure.message = "the key is rotated, but its old version has the label too: \(failure.message)"
            throw failure
        }
        return new
    }

    func add(_ operations: KeyOperations, to version: KeyID, deadline: Deadline) throws(BackendError) {
        let path = try id(of: version).text
        let old = try key(path, deadline)
        let wanted = self.operations(
            of: KeySpecification(name: nil, type: try description(of: old).type, operations: operations))
        guard operations.values.isSubset(of: KeyOperations(azure: wanted).values) else {
            throw BackendError(.unsupported, "an Azure key can only sign, and an RSA key can also decrypt")
        }
        var body = JSONText()
        body.add("key_ops", Set(wanted + (old.key.key_ops ?? [])).sorted())
        let call = KMSCall(method: .patch, path: Self.path("keys/\(path)"), doing: "update \(path)")
        let _: AzureKey = try session.call(call, fields: body, deadline: deadline)
    }

    private func tags(of specification: KeySpecification) throws(BackendError) -> [String: String] {
        // A rotation must be able to move the name.
        try AzureTags.tags(
            for: specification.attributes.filter {
                !$0.key.hasSuffix("label") || $0.value != specification.name.map { Array($0.utf8) }
            })
    }

    /// - Parameter lifetime: in seconds. The slot's setting takes precedence.
    private func add(_ tags: [String: String], lifetime: Int64? = nil, to body: inout JSONText) throws(BackendError) {
        if !tags.isEmpty { body.add("tags", raw: try WireJSON.encode(tags)) }
        guard let seconds = settings.lifetimeDays.map({ Int64($0) * 86_400 }) ?? lifetime else { return }
        body.add("attributes") { $0.add("exp", Int(Timestamp.now.seconds + seconds)) }
    }

    private func create(
        _ name: String, _ curve: EllipticCurve?, bits: Int?, _ body: consuming JSONText, _ deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        if let curve = AzureCurve.of(curve) { body.add("crv", curve.name) } else { body.add("key_size", bits ?? 0) }
        let call = KMSCall(path: Self.path("keys/\(name)/create"), doing: "generate \(name)", isRepeatable: false)
        return created(try description(of: session.call(call, fields: body, deadline: deadline)))
    }

    func prepareImport(_ specification: KeySpecification, deadline: Deadline) throws(BackendError) {
        _ = try freeName(for: specification, deadline)
    }

    /// Azure takes the private key as a JSON Web Key, protected only by TLS.
    func importKey(_ specification: KeySpecification, value: Secret, deadline: Deadline) throws(BackendError)
        -> KeyDescription
    {
        let name = try freeName(for: specification, deadline)
        let numbers = try crypto(.unsupported, "import \(name)") { context throws(CryptoError) in
            try Self.numbers(of: PrivateKey(der: value, in: context))
        }
        var call = KMSCall(method: .put, path: Self.path("keys/\(name)"), doing: "import \(name)", isRepeatable: false)
        // A buffer that grows would leave copies of the key behind.
        var body = JSONText(reserving: 16_384)
        try add(tags(of: specification), to: &body)
        body.add("key") { key in
            key.add("kty", specification.type.rawValue)
            key.add("key_ops", operations(of: specification))
            if let curve = AzureCurve.of(specification.curve) { key.add("crv", curve.name) }
            for case (let field, let number?) in numbers {
                var digits = number.withBytes(Base64URL.encode)
                var quoted = Secret(joining: [Secret("\""), Secret(copying: &digits), Secret("\"")]).withBytes {
                    Array($0)
                }
                key.add(field, raw: quoted)
                call.secrets.append(Secret(copying: &quoted))
            }
        }
        if settings.createsHSMKeys { body.add("Hsm", raw: Array("true".utf8)) }
        return created(try description(of: session.call(call, fields: consume body, deadline: deadline)))
    }

    private static func numbers(of key: PrivateKey) throws(CryptoError) -> [(StaticString, Secret?)] {
        switch try key.components() {
        case .rsa(let rsa):
            return [
                ("n", Secret(rsa.modulus)), ("e", Secret(rsa.publicExponent)), ("d", rsa.privateExponent),
                ("p", rsa.prime1),
                ("q", rsa.prime2), ("dp", rsa.exponent1), ("dq", rsa.exponent2), ("qi", rsa.coefficient),
            ]
        case .ec(_, let scalar):
            // The SubjectPublicKeyInfo ends with the uncompressed point.
            let point = try key.subjectPublicKeyInfo().suffix(2 * scalar.count)
            return [
                ("x", Secret(point.prefix(scalar.count))), ("y", Secret(point.suffix(scalar.count))), ("d", scalar),
            ]
        case .seeded(let set, _): throw CryptoError("Azure does not support \(set.name)")
        }
    }

    func setEnabled(_ isEnabled: Bool, version: KeyVersion, deadline: Deadline) throws(BackendError) {
        var body = JSONText()
        body.add("attributes") { $0.add("enabled", raw: Array("\(isEnabled)".utf8)) }
        let call = KMSCall(method: .patch, path: Self.path("keys/\(version.text)"), doing: "update \(version.text)")
        do {
            let _: AzureKey = try session.call(call, fields: body, deadline: deadline)
        } catch {
            let command = "set-attributes --enabled \(isEnabled)"
            throw explained(error, ofKey: version.name, certificateCommand: command, deadline)
        }
    }

    /// Key Vault denies every change to a certificate's key, whatever the policy says.
    private func explained(_ error: BackendError, ofKey name: String, certificateCommand: String, _ deadline: Deadline)
        -> BackendError
    {
        guard (try? key(name, deadline))?.managed == true else { return error }
        return BackendError(
            .unsupported, "\(name) is the key of a certificate",
            remedy: "Run `az keyvault certificate \(certificateCommand) --vault-name VAULT --name \(name)`.")
    }

    func delete(_ key: KeyID, deadline: Deadline) throws(BackendError) {
        let id = try id(of: key)
        guard try states(of: id.name, deadline: deadline).map(\.id.version) == [id.version] else {
            throw BackendError(
                .unsupported,
                "delete \(key): Azure deletes a key with all its versions; to do that, use kmsctl key delete")
        }
        try delete(wholeKey: id.name, deadline: deadline)
    }

    func deletionNotice(wholeKey name: String) -> String {
        "Azure deletes all versions of \"\(name)\", and keeps the name until the key is purged; to undo: az keyvault key recover"
    }

    func delete(wholeKey: String, deadline: Deadline) throws(BackendError) {
        let name = try name(ofWholeKey: wholeKey)
        let call = KMSCall(
            method: .delete, path: Self.path("keys/\(name)"), doing: "delete \(wholeKey)", isRepeatable: false)
        do {
            try session.call(call, deadline: deadline)
        } catch {
            throw explained(error, ofKey: name, certificateCommand: "delete", deadline)
        }
    }
}

extension KeyOperations {
    /// The module verifies and encrypts locally.
    init(azure permitted: [String]) {
        let signing: [KeyOperation] = permitted.contains("sign") ? [.sign, .verify] : []
        self.init(signing + (permitted.contains("decrypt") ? [.decrypt, .encrypt] : []))
    }
}
