// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport
internal import OpenSSLCrypto

/// The keys and certificates of one vault or Managed HSM.
final class AzureKeyVault: VersionedBackend {
    typealias Kind = Azure

    let settings: AzureSettings
    let session: KMSSession
    let cache: VersionCache
    let context: Locked<LibraryContext?> = Locked(nil)
    /// The version that signs for each refused one.
    let renewals: Locked<[KeyID: (version: KeyID, until: Deadline)]> = Locked([:])

    init(_ settings: AzureSettings, keys: [String], transport: any HTTPTransport) {
        let entries = keys.compactMap(settings.parse)
        let check = Self.path("keys/" + (entries.first?.text ?? "kms-pkcs11-login-check"))
        self.settings = settings
        session = KMSSession(
            AzureDialect(source: settings.source, loginCheck: check, resource: settings.resource), transport: transport)
        cache = VersionCache(entries: entries)
    }

    var capabilities: Capabilities {
        [
            .signRSAPKCS1, .signPKCS1Block, .signTLS1, .signRSAPSS, .signECDSA, .decryptRSAOAEP, .decryptRSAPKCS1,
            .generateRSA, .generateEC, .importKeys, .versionIDs,
        ]
    }

    var nameRule: String { "1 to 127 letters, digits and -" }

    func parse(_ text: String) -> KeyVersion? { settings.parse(text) }

    func reloadCredentialFiles() { settings.source?.reload() }

    static func path(_ resource: String) -> String { "/\(resource)?api-version=7.4" }

    // MARK: Lists

    func listNames(page: PageToken?, size: Int?, deadline: Deadline) throws(BackendError) -> KeyNamePage {
        let (items, next) = try list("keys", page: page, size: size, deadline)
        return KeyNamePage(names: items.compactMap { KeyVersion(azureID: $0.kid)?.name }, next: next)
    }

    func states(of name: String, deadline: Deadline) throws(BackendError) -> [(id: KeyVersion, isEnabled: Bool)] {
        let all = try listVersions(of: name, deadline).map { (id: $0.id, isEnabled: $0.isEnabled) }
        guard all.count > 1 else { return all }
        // Creation times have whole seconds, so only the vault knows the newest version.
        let newest = try BackendError.ignoring(.forbidden) { () throws(BackendError) in try key(name, deadline) }
            .flatMap { KeyVersion(azureID: $0.key.kid) }
        return all.filter { $0.id != newest } + all.filter { $0.id == newest }
    }

    func listVersions(of name: String, _ deadline: Deadline) throws(BackendError) -> [(
        id: KeyVersion, isEnabled: Bool, end: Int64
    )] {
        let items: [AzureList.Item] = try listAll("keys/\(name)/versions", deadline)
        return items.sorted { $0.attributes?.created ?? 0 < $1.attributes?.created ?? 0 }.compactMap { item in
            KeyVersion(azureID: item.kid).map { ($0, item.attributes?.enabled ?? true, item.attributes?.exp ?? .max) }
        }
    }

    func listAll(_ resource: String, _ deadline: Deadline) throws(BackendError) -> [AzureList.Item] {
        var items: [AzureList.Item] = []
        var page: PageToken?
        repeat {
            let response = try list(resource, page: page, deadline)
            items += response.items
            page = response.next
        } while page != nil
        return items
    }

    /// Pages can be short or empty. Only a missing link ends the list.
    func list(
        _ resource: String, page: PageToken?, size: Int? = nil, _ deadline: Deadline
    ) throws(BackendError) -> (items: [AzureList.Item], next: PageToken?) {
        let doing = "list \(resource)"
        let first = Self.path(resource) + (size.map { "&maxresults=\($0)" } ?? "")
        let response: AzureList = try session.get(page?.text ?? first, doing: doing, deadline: deadline)
        guard let link = response.nextLink, !link.isEmpty else { return (response.value, nil) }
        let address = link.prefix { $0 != "?" }
        guard settings.path(of: address) != nil, Secret(link).isToken else {
            throw BackendError(
                .protocolViolation, "\(doing): the response's nextLink points to another host, and is not followed",
                remedy: "Use the vault's own host name in api_endpoint or tls_server_name.")
        }
        return (response.value, try PageToken.next("/\(resource)\(link[address.endIndex...])", after: page))
    }

    // MARK: Keys

    /// - Parameter name: `NAME` for the newest version, or `NAME/VERSION`.
    func key(_ name: String, _ deadline: Deadline) throws(BackendError) -> AzureKey {
        let response: AzureKey = try session.get(
            Self.path("keys/\(name)"), doing: "read key \(name)", deadline: deadline)
        if let id = KeyVersion(azureID: response.key.kid),
            ![id.name, id.text].contains(where: { $0.lowercased() == name.lowercased() })
        {
            throw BackendError(.protocolViolation, "read key \(name): the response describes another key, \(id.text)")
        }
        return response
    }

    func versions(of name: String, deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        let newest = try objects(of: key(name, deadline), withCertificate: true, deadline)
        let all = try BackendError.ignoring(.forbidden) { () throws(BackendError) in
            try listVersions(of: name, deadline)
        }
        let older = (all ?? []).filter { $0.isEnabled && $0.id.text != newest.first?.id.text }.suffix(maxVersions - 1)
        let found = try Crew.map(Array(older), threads: concurrentRequests) { old throws(BackendError) in
            try BackendError.ignoring(.notFound, .forbidden) { () throws(BackendError) in
                try self.objects(
                    of: self.key(old.id.text, deadline), withCertificate: old.end > Timestamp.now.seconds, deadline)
            } ?? []
        }
        let objects = found.flatMap(\.self) + newest
        return objects.map { Self.renewed($0, by: Self.renewal(of: $0, among: objects)) }
    }

    func version(_ id: KeyVersion, withCertificate: Bool, deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        try objects(of: key(id.text, deadline), withCertificate: withCertificate, deadline).map {
            key throws(BackendError) in
            Self.renewed(key, by: try renewal(of: key, deadline))
        }
    }

    /// A certificate has the name and version of its key. Reading it needs a permission that a web server lacks.
    private func objects(of response: AzureKey, withCertificate: Bool, _ deadline: Deadline) throws(BackendError)
        -> [KeyDescription]
    {
        let key = try description(of: response)
        guard withCertificate, response.managed == true else { return [key] }
        let found = try BackendError.ignoring(.notFound, .forbidden) { () throws(BackendError) -> AzureCertificate in
            try session.get(
                Self.path("certificates/\(key.id)"), doing: "read certificate \(key.id)", deadline: deadline)
        }
        guard let der = found?.cer else { return [key] }
        var certificate = KeyDescription(try id(of: key.id), type: .certificate, operations: [])
        certificate.value = Array(der)
        certificate.isManageable = false
        return [key, certificate]
    }

    func description(of response: AzureKey) throws(BackendError) -> KeyDescription {
        guard let id = KeyVersion(azureID: response.key.kid), id.version != nil else {
            throw BackendError(.protocolViolation, "the KMS response has no valid key ID")
        }
        let web = response.key
        guard web.kty.hasPrefix("RSA") || (web.kty.hasPrefix("EC") && web.curve != nil) else {
            throw BackendError(
                key: id.text, unsupportedType: [web.kty, web.crv].compactMap(\.self).joined(separator: " "))
        }
        let (kind, info): (KeyKind, [UInt8])
        do throws(BackendError) {
            (kind, info) = try crypto(.notFound, "invalid \(web.kty)") { context throws(CryptoError) in
                let key = try PublicKey(web.components(), in: context)
                return (try key.kind(), try key.subjectPublicKeyInfo())
            }
        } catch {
            throw BackendError(key: id.text, unsupportedType: error.message)
        }
        let operations = KeyOperations(azure: response.key.key_ops ?? [])
        var key = KeyDescription(id, type: kind.objectType, operations: operations)
        (key.publicKey, key.bits, key.curve) = (info, kind.bits, kind.curve)
        key.isEnabled = response.attributes?.enabled ?? true
        // A certificate's private key may be readable as a secret.
        key.isNeverExportable = response.attributes?.exportable != true && response.managed != true
        key.startSeconds = response.attributes?.nbf.map { max(0, $0) }
        key.endSeconds = response.attributes?.exp.map { max(0, $0) }
        key.deriveStateFromDates()
        // The key of a certificate cannot be updated.
        key.isChangeable = response.managed != true
        key.attributes.merge(AzureTags.attributes(in: response.tags)) { $1 }
        return key
    }
}

extension AzureKey.WebKey {
    fileprivate var curve: AzureCurve? { AzureCurve.all.first { $0.name == crv } }

    fileprivate func components() throws(CryptoError) -> PublicKey.Components {
        /// Numbers may have too many or too few leading zeros.
        func number(_ text: String?, width: Int = 0) -> [UInt8] {
            let digits = (text.flatMap { Base64URL.decode($0.utf8) } ?? []).drop { $0 == 0 }
            return [UInt8](repeating: 0, count: max(0, width - digits.count)) + digits
        }
        guard kty.hasPrefix("EC"), let row = curve else { return .rsa(modulus: number(n), exponent: number(e)) }
        return .ec(
            parameters: try row.curve.ecParameters(),
            point: [4] + number(x, width: row.width) + number(y, width: row.width))
    }
}
