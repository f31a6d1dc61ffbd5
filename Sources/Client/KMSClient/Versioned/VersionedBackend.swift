// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport
internal import OpenSSLCrypto

/// A cloud KMS whose keys have a fixed name and immutable versions. Each version is a key of the token. The current one
/// has the name as its label, and the others have `NAME/VERSION`.
protocol VersionedBackend: Backend, KeyNameListing, KeyAdministration {
    associatedtype Kind: BackendKind

    var session: KMSSession { get }
    var cache: VersionCache { get }
    var context: Locked<LibraryContext?> { get }
    /// The characters and the length of a key name, for messages.
    var nameRule: String { get }

    /// Reads `NAME`, `NAME/VERSION` or the service's full name; nil if no key of this slot can have that name.
    func parse(_ text: String) -> KeyVersion?

    /// The newest `maxVersions` usable versions and their certificates, with the current version last.
    func versions(of name: String, deadline: Deadline) throws(BackendError) -> [KeyDescription]

    /// One version, then its certificate. It must not list keys.
    func version(_ id: KeyVersion, withCertificate: Bool, deadline: Deadline) throws(BackendError) -> [KeyDescription]

    /// The keys to which a program has given this ID or label.
    func names(taggedFor query: KeyQuery, deadline: Deadline) throws(BackendError) -> [String]

    /// The versions that can be enabled or disabled, the newest last.
    func states(of name: String, deadline: Deadline) throws(BackendError) -> [(id: KeyVersion, isEnabled: Bool)]

    func setEnabled(_ isEnabled: Bool, version: KeyVersion, deadline: Deadline) throws(BackendError)
}

extension VersionedBackend {
    var maxVersions: Int { 20 }
    var concurrentRequests: Int { 4 }

    /// Runs OpenSSL, and reports its failure as an error of this kind.
    func crypto<Result>(
        _ kind: BackendError.Kind, _ doing: String, _ body: (LibraryContext) throws(CryptoError) -> Result
    ) throws(BackendError) -> Result {
        do throws(CryptoError) {
            return try body(context.kept { () throws(CryptoError) in try LibraryContext() })
        } catch {
            throw BackendError(kind, "\(doing): \(error.description)")
        }
    }

    // MARK: Connection

    func authenticate(_ credential: Secret, deadline: Deadline) throws(BackendError) {
        try session.authenticate(credential, deadline: deadline)
    }

    func checkForm(of credential: Secret) throws(BackendError) { try session.dialect.checkForm(of: credential) }

    var loginReport: LoginReport? { session.loginReport }

    func signOut(deadline: Deadline) { session.signOut(deadline: deadline) }

    func health(deadline: Deadline) throws(BackendError) {
        let status = try session.send(Kind.healthRequest, deadline: deadline).status
        guard status < 500 else { throw BackendError(.unavailable, "health check: \(status)") }
    }

    func keepReady(deadline: Deadline) throws(BackendError) -> Int? {
        // A token comes from another service, so its renewal does not keep the connection to the KMS open.
        try health(deadline: deadline)
        return try session.keepAlive(deadline: deadline) { () throws(BackendError) in }
    }

    // MARK: Searches

    var keyNames: (any KeyNameListing)? { self }
    var hasPublicKeys: Bool { false }

    func listedName(for query: KeyQuery) -> String? {
        (query.storedID.map { String(decoding: $0, as: UTF8.self) } ?? query.label).flatMap(parse)?.name
    }

    func names(taggedFor query: KeyQuery, deadline: Deadline) -> [String] { [] }

    /// A listing omits old versions.
    func lists(label: String) -> Bool { parse(label)?.version == nil }

    func shortName(_ name: String) -> String { parse(name)?.text ?? name }

    func listKeys(matching query: KeyQuery, page: PageToken?, deadline: Deadline) throws(BackendError) -> KeyPage {
        if query.storedID != nil || query.label != nil { return KeyPage(keys: try search(query, deadline), next: nil) }
        let names = try listNames(page: page, size: nil, deadline: deadline)
        let found = try Crew.map(names.keys.keys.sorted(), threads: concurrentRequests) { name throws(BackendError) in
            try self.listed(name, deadline)
        }
        return KeyPage(keys: found.flatMap(\.self), next: names.next)
    }

    private func search(_ query: KeyQuery, _ deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        do throws(BackendError) {
            if let id = query.storedID.flatMap({ parse(String(decoding: $0, as: UTF8.self)) }), id.version != nil {
                return labelled(try version(id, withCertificate: query.wantsCertificates, deadline: deadline))
            }
            let found = query.storedID == nil ? try keys(named: query.label ?? "", deadline: deadline) : []
            guard found.isEmpty, cache.entries.isEmpty else { return found }
            let names = try BackendError.ignoring(.forbidden) { () throws(BackendError) in
                try self.names(taggedFor: query, deadline: deadline)
            }
            return try (names ?? []).map { name throws(BackendError) in try listed(name, deadline) }.flatMap(\.self)
        } catch {
            guard error.kind == .notFound else { throw error }
            if error.cause != nil { Log.warning("\(error.message). \(error.remedy ?? "")") }
            return []
        }
    }

    private func listed(_ name: String, _ deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        do throws(BackendError) {
            return try lookUp(name, deadline)
        } catch {
            guard error.kind == .notFound || error.kind == .forbidden else { throw error }
            Log.info("key \(name) is skipped: \(error.message)")
            guard case .unsupportedType(let type) = error.cause else { return [] }
            return [KeyDescription(id: KeyID(name), name: name, unsupportedType: type)]
        }
    }

    func keys(named name: String, deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        guard let id = parse(name) else { return [] }
        do throws(BackendError) {
            guard id.version != nil else { return try lookUp(id.name, deadline) }
            if !cache.entries.contains(id) {
                // The label depends on the other versions.
                let all = try BackendError.ignoring(.notFound, .forbidden) { () throws(BackendError) in
                    try lookUp(id.name, deadline)
                }
                if let found = all?.filter({ $0.version == id }), !found.isEmpty { return found }
            }
            return labelled(try version(id, withCertificate: true, deadline: deadline))
        } catch {
            // With a cause, the key exists but is unusable.
            guard error.kind == .notFound, error.cause == nil else { throw error }
            return []
        }
    }

    private func lookUp(_ name: String, _ deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        labelled(try versions(of: name, deadline: deadline), endsWithCurrent: true)
    }

    /// Assigns the labels, and remembers the versions.
    func labelled(_ keys: [KeyDescription], endsWithCurrent: Bool = false) -> [KeyDescription] {
        if endsWithCurrent, let id = keys.last?.version { cache.current.withLock { $0[id.name] = id.text } }
        return keys.map { key in
            var key = key
            if let id = key.version, cache.current.withLock({ $0[id.name] }) == id.text { key.name = id.name }
            cache.descriptions.withLock { [key] in $0[key.id] = key }
            return key
        }
    }

    func describe(_ key: KeyID, deadline: Deadline) throws(BackendError) -> KeyDescription {
        let id = try id(of: key)
        guard
            let found = labelled(try version(id, withCertificate: id.text != key.text, deadline: deadline)).first(
                where: { $0.id == key })
        else {
            throw BackendError(.notFound, "\(key) no longer exists")
        }
        return found
    }

    /// The description of a version, for what never changes, such as its algorithm.
    func known(_ key: KeyID, deadline: Deadline) throws(BackendError) -> KeyDescription {
        if let known = cache.descriptions.withLock({ $0[key] }) { return known }
        return try describe(key, deadline: deadline)
    }

    /// The version of a key or of its certificate.
    func id(of key: KeyID) throws(BackendError) -> KeyVersion {
        guard let id = KeyVersion(key.text.split(separator: "/").prefix(2)) else {
            throw BackendError(.invalid, "\(key) is not a key of this KMS")
        }
        return id
    }
}

extension KeyDescription {
    init(_ id: KeyVersion, type: ObjectType, operations: KeyOperations) {
        self.init(
            id: KeyID(type == .certificate ? id.text + "/0" : id.text), name: id.text, type: type,
            operations: operations)
        isChangeable = false
        attributes = ["id": Array(id.text.utf8)]
    }

    fileprivate var version: KeyVersion? { KeyVersion(id.text.split(separator: "/").prefix(2)) }
}
