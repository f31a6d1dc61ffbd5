// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport
internal import OpenSSLCrypto

extension GoogleKMS {
    private var level: String { settings.level.rawValue.uppercased() }

    private func algorithm(for key: KeySpecification) throws(BackendError) -> GoogleAlgorithm {
        guard key.curve != .secP256K1 || settings.level == .hsm else {
            throw BackendError(
                .unsupported, "Google has secp256k1 only for HSM keys", remedy: "Set protection_level = \"hsm\".")
        }
        return try GoogleAlgorithm.chosen(for: key, padding: settings.padding)
    }

    func check(_ specification: KeySpecification) throws(BackendError) {
        _ = try algorithm(for: specification)
        _ = try newName(for: specification, doing: "create a key")
    }

    func outcome(of specification: KeySpecification) -> KeyDescription? {
        (try? algorithm(for: specification)).map {
            specification.outcome(with: $0.purpose.operations, storesAttributes: false)
        }
    }

    func generate(_ specification: KeySpecification, deadline: Deadline) throws(BackendError) -> KeyDescription {
        let algorithm = try algorithm(for: specification)
        let name = try newName(for: specification, doing: "generate a key")
        try createKey(name, algorithm, isEmpty: false, deadline)
        return try finished(id(of: KeyID(name + "/1")), deadline)
    }

    private func createKey(_ name: String, _ algorithm: GoogleAlgorithm, isEmpty: Bool, _ deadline: Deadline)
        throws(BackendError)
    {
        var body = JSONText()
        body.add("purpose", algorithm.purpose.name)
        body.add("versionTemplate") { template in
            template.add("algorithm", algorithm.name)
            template.add("protectionLevel", level)
        }
        let path =
            "/v1/\(settings.ring)/cryptoKeys?cryptoKeyId=\(name)" + (isEmpty ? "&skipInitialVersionCreation=true" : "")
        let call = KMSCall(path: path, doing: "create key \(name)", isRepeatable: false)
        let _: GoogleResource = try session.call(call, fields: body, deadline: deadline)
    }

    func rotate(wholeKey: String, deadline: Deadline) throws(BackendError) -> KeyDescription {
        try addVersion(to: name(ofWholeKey: wholeKey), method: "", JSONText(), deadline)
    }

    private func addVersion(
        to name: String, method: String, _ body: JSONText, _ deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        let path = settings.path(name) + "/cryptoKeyVersions" + method
        let call = KMSCall(path: path, doing: "create a version of \(name)", isRepeatable: false)
        let response: GoogleResource = try session.call(call, fields: body, deadline: deadline)
        guard let id = KeyVersion(googleName: response.name), id.name == name, id.version != nil else {
            throw BackendError(.protocolViolation, "\(call.doing): the KMS response names no version")
        }
        return try finished(id, deadline)
    }

    private func finished(_ id: KeyVersion, _ deadline: Deadline) throws(BackendError) -> KeyDescription {
        let version = try ready(settings.path(id), called: "the key \(id.text)", deadline)
        if let reason = version.importFailureReason ?? version.generationFailureReason {
            throw BackendError(.invalid, "Google could not create \(id.text): \(reason.prefix(300))")
        }
        return created(try description(of: (id, version), deadline))
    }

    /// Polls while a version or an import job is pending.
    private func ready(_ path: String, called name: String, _ deadline: Deadline) throws(BackendError) -> GoogleResource
    {
        var pause = 50
        while true {
            let resource: GoogleResource = try session.get(path, doing: "read \(name)", deadline: deadline)
            guard resource.state?.hasPrefix("PENDING_") == true else { return resource }
            guard 2 * pause < deadline.remaining else {
                throw BackendError(
                    .timedOut, "\(name) was created, but is still pending; Google completes it by itself",
                    remedy: "Check again later with `kmsctl key show`, and repeat the command if there is no key.")
            }
            Gate.pause(milliseconds: pause)
            pause = min(2 * pause, 1_000)
        }
    }

    // MARK: Import

    func prepareImport(_ specification: KeySpecification, deadline: Deadline) throws(BackendError) {
        let name = try newName(for: specification, doing: "import a key")
        let isFree = try BackendError.ignoring(.notFound) { () throws(BackendError) in try isEmpty(name, deadline) }
        guard isFree != false else {
            throw BackendError(.conflict, "the key \"\(name)\" already exists", remedy: "Choose another name.")
        }
        _ = try importJob(deadline)
    }

    /// Only a new import job would show more.
    func testImport(_ specification: KeySpecification, deadline: Deadline) throws(BackendError) {
        try check(specification)
    }

    func isReserved(name: String, deadline: Deadline) throws(BackendError) -> Bool {
        guard let id = parse(name) else { return false }
        return try BackendError.ignoring(.notFound) { () throws(BackendError) in try isEmpty(id.name, deadline) }
            == false
    }

    /// Whether no version of the key ever had a value.
    private func isEmpty(_ name: String, _ deadline: Deadline) throws(BackendError) -> Bool {
        try listVersions(of: name, deadline).allSatisfy { $0.resource.state == "IMPORT_FAILED" }
    }

    func importKey(_ specification: KeySpecification, value: Secret, deadline: Deadline) throws(BackendError)
        -> KeyDescription
    {
        let doing = "import a key"
        let algorithm = try algorithm(for: specification)
        let name = try newName(for: specification, doing: doing)
        let material = try crypto(.unsupported, doing) { context throws(CryptoError) in
            algorithm.type == .hmac ? value : try PrivateKey(der: value, in: context).pkcs8()
        }
        let job = try importJob(deadline)
        let wrapped = try crypto(.protocolViolation, doing) { context throws(CryptoError) in
            try PublicKey(pem: job.publicKey?.pem ?? "", in: context).wrap(material)
        }
        do throws(BackendError) {
            try createKey(name, algorithm, isEmpty: true, deadline)
        } catch {
            // A name cannot be freed, so an import continues with the key that a failed one has left.
            guard error.kind == .conflict, try isEmpty(name, deadline) else { throw error }
        }
        var body = JSONText()
        body.add("algorithm", algorithm.name)
        body.add("importJob", job.name)
        body.add("wrappedKey", base64: wrapped)
        return try addVersion(to: name, method: ":import", body, deadline)
    }

    /// A job expires after three days and cannot be deleted, so all imports of a day share one.
    private func importJob(_ deadline: Deadline) throws(BackendError) -> GoogleResource {
        let jobs = "/v1/\(settings.ring)/importJobs"
        let id = "kms-pkcs11-\(settings.level.rawValue)-\(Timestamp.now.description.prefix(8))"
        var body = JSONText()
        body.add("importMethod", "RSA_OAEP_3072_SHA256_AES_256")
        body.add("protectionLevel", level)
        let call = KMSCall(path: "\(jobs)?importJobId=\(id)", doing: "create an import job")
        _ = try BackendError.ignoring(.conflict) { () throws(BackendError) -> GoogleResource in
            try session.call(call, fields: body, deadline: deadline)
        }
        return try ready("\(jobs)/\(id)", called: "the import job \(id)", deadline)
    }

    // MARK: States

    func setEnabled(_ isEnabled: Bool, version: KeyVersion, deadline: Deadline) throws(BackendError) {
        var body = JSONText()
        body.add("state", isEnabled ? "ENABLED" : "DISABLED")
        let call = KMSCall(
            method: .patch, path: settings.path(version) + "?updateMask=state", doing: "update \(version.text)")
        let _: GoogleResource = try session.call(call, fields: body, deadline: deadline)
    }

    func delete(_ key: KeyID, deadline: Deadline) throws(BackendError) {
        let call = KMSCall(
            path: settings.path(try id(of: key)) + ":destroy", doing: "destroy \(key)", isRepeatable: false)
        let _: GoogleResource = try session.call(call, fields: JSONText(), deadline: deadline)
    }

    func deletionNotice(wholeKey name: String) -> String {
        "Google destroys \(parse(name)?.version == nil ? "all versions of " : "")\"\(name)\" after 30 days by default, and"
            + " keeps the name; to undo: gcloud kms keys versions restore"
    }

    func delete(wholeKey: String, deadline: Deadline) throws(BackendError) {
        for version in try selected(wholeKey, deadline) { try delete(KeyID(version.id.text), deadline: deadline) }
    }
}
