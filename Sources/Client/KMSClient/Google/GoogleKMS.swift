// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport
internal import OpenSSLCrypto

/// The keys of one key ring.
final class GoogleKMS: VersionedBackend {
    typealias Kind = Google
    typealias Version = (id: KeyVersion, resource: GoogleResource)

    let settings: GoogleSettings
    let session: KMSSession
    let cache: VersionCache
    let context: Locked<LibraryContext?> = Locked(nil)
    /// The ML-DSA versions that sign messages, and not μ.
    let messageSigners: Locked<Set<KeyID>> = Locked([])

    init(_ settings: GoogleSettings, keys: [String], transport: any HTTPTransport) {
        let entries = keys.compactMap(settings.parse)
        let check = entries.first.map(settings.path) ?? settings.path("kms-pkcs11-login-check/cryptoKeyVersions/1")
        let dialect = GoogleDialect(
            source: settings.source, loginCheck: check + "/publicKey",
            headers: settings.quotaProject.map { RequestHeaders([("x-goog-user-project", Secret($0))]) })
        self.settings = settings
        session = KMSSession(dialect, transport: transport)
        cache = VersionCache(entries: entries)
    }

    var capabilities: Capabilities {
        [
            .signRSAPKCS1, .signPKCS1Block, .signTLS1, .signRSAPSS, .signECDSA, .signEdDSA, .mldsa, .decryptRSAOAEP,
            .hmac,
            .hmacSHA1,
            .generateRSA, .generateEC, .generateEdwards, .generateSecret, .importKeys, .fixedAlgorithms, .versionIDs,
        ]
    }

    var nameRule: String { "1 to 63 letters, digits, _ and -" }

    func parse(_ text: String) -> KeyVersion? { settings.parse(text) }

    func reloadCredentialFiles() { settings.source?.reload() }

    // MARK: Lists

    private func list(
        _ path: String, page: PageToken?, size: Int? = nil, doing: String, _ deadline: Deadline
    ) throws(BackendError) -> (GoogleList, next: PageToken?) {
        let query = "?pageSize=\(size ?? 100)" + (page.map { "&pageToken=" + PercentCoding.encode($0.text.utf8) } ?? "")
        let response: GoogleList = try session.get(path + query, doing: doing, deadline: deadline)
        return (response, try PageToken.next(response.nextPageToken, after: page))
    }

    func listNames(page: PageToken?, size: Int?, deadline: Deadline) throws(BackendError) -> KeyNamePage {
        let (response, next) = try list(
            "/v1/\(settings.ring)/cryptoKeys", page: page, size: size, doing: "list keys", deadline)
        let usable = (response.cryptoKeys ?? []).filter { key in
            guard let purpose = key.purpose, purpose.hasSuffix("ENCRYPT_DECRYPT") else { return true }
            Log.info("key \(key.name) is skipped: its purpose is \(purpose)")
            return false
        }
        return KeyNamePage(names: usable.compactMap { KeyVersion(googleName: $0.name)?.name }, next: next)
    }

    /// All versions, the oldest first.
    func listVersions(of name: String, _ deadline: Deadline) throws(BackendError) -> [Version] {
        var versions: [(number: UInt, version: Version)] = []
        var page: PageToken?
        repeat {
            let (response, next) = try list(
                settings.path(name) + "/cryptoKeyVersions", page: page, doing: "list the versions of \(name)", deadline)
            for resource in response.cryptoKeyVersions ?? [] {
                guard let id = KeyVersion(googleName: resource.name), id.name == name,
                    let number = UInt(id.version ?? "")
                else {
                    throw BackendError(.protocolViolation, "the KMS lists an invalid version of \(name)")
                }
                versions.append((number, (id, resource)))
            }
            page = next
        } while page != nil
        return versions.sorted { $0.number < $1.number }.map(\.version)
    }

    func states(of name: String, deadline: Deadline) throws(BackendError) -> [(id: KeyVersion, isEnabled: Bool)] {
        try listVersions(of: name, deadline).filter { ["ENABLED", "DISABLED"].contains($0.resource.state) }
            .map { ($0.id, $0.resource.state == "ENABLED") }
    }

    // MARK: Keys

    func versions(of name: String, deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        let all: [Version]
        do throws(BackendError) {
            all = try listVersions(of: name, deadline)
        } catch {
            // Without a cause, the caller lacks the permission, or the key does not exist.
            guard error.kind == .forbidden, error.cause == nil else { throw error }
            return try probe(name, deadline)
        }
        let enabled = all.filter { $0.resource.state == "ENABLED" }.suffix(maxVersions)
        // Without an enabled version, the newest one supplies the error.
        return try Crew.map(Array(enabled.isEmpty ? all.suffix(1) : enabled), threads: concurrentRequests) {
            version throws(BackendError) in try self.description(of: version, deadline)
        }
    }

    /// Finds the versions with the role signerVerifier, which cannot list them. Their numbers count up from 1, so a
    /// binary search finds the end of a run. Deleted versions leave gaps, so it then tries the next ten numbers.
    private func probe(_ name: String, _ deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        var results: [Int: Result<KeyDescription, BackendError>] = [:]
        func read(_ number: Int) throws(BackendError) -> Result<KeyDescription, BackendError> {
            if let known = results[number] { return known }
            let result = Result { () throws(BackendError) in
                try publicKey(of: id(of: KeyID("\(name)/\(number)")), deadline)
            }
            if case .failure(let error) = result, !error.concernsOneKey { throw error }
            results[number] = result
            return result
        }
        func exists(_ number: Int) throws(BackendError) -> Bool {
            guard case .failure(let error) = try read(number) else { return true }
            if case .unsupportedType = error.cause { return true }
            return error.cause == .keyDisabled || error.cause == .keyState
        }
        var (newest, next) = (0, 1)
        while next <= newest + 10, newest < 1 << 20 {
            guard try exists(next) else {
                next += 1
                continue
            }
            var step = 1
            newest = next
            while step < 1 << 20, try exists(newest + step) { (newest, step) = (newest + step, step * 2) }
            while step > 1 {
                step /= 2
                if try exists(newest + step) { newest += step }
            }
            next = newest + 1
        }
        if newest == 0, case .failure(let error) = try read(1), error.kind == .notFound {
            Log.warning(
                "\(name) has none of the versions 1 to 10; if they were deleted, allow cloudkms.cryptoKeyVersions.list, or specify \(name)/VERSION"
            )
        }
        newest = max(1, newest)
        let found = try (1...newest).suffix(maxVersions).map(read).compactMap { try? $0.get() }
        return found.isEmpty ? [try read(newest).get()] : found
    }

    func version(_ id: KeyVersion, withCertificate: Bool, deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        do throws(BackendError) {
            return [try publicKey(of: id, deadline)]
        } catch {
            // An HMAC key has no public key.
            guard error.kind == .forbidden || error.kind == .invalid else { throw error }
            let resource = try BackendError.ignoring(.forbidden) { () throws(BackendError) -> GoogleResource in
                try session.get(settings.path(id), doing: "read \(id.text)", deadline: deadline)
            }
            guard let resource else { throw error }
            return [try description(of: (id, resource), deadline)]
        }
    }

    func description(of version: Version, _ deadline: Deadline) throws(BackendError) -> KeyDescription {
        let (id, resource) = version
        let algorithm = try GoogleAlgorithm.named(resource.algorithm, of: id)
        guard resource.state == "ENABLED" else {
            let state = resource.state?.prefix(40) ?? "unknown"
            throw BackendError(
                .notFound,
                "the key \(id.text) is \(state == "DISABLED" ? "disabled" : "not usable"): its state is \(state)",
                cause: .keyState, remedy: GoogleDialect.stateRemedy)
        }
        if algorithm.type == .mldsa { return try rawPublicKey(of: id, deadline) }
        return algorithm.type == .hmac ? KeyDescription(id, algorithm) : try publicKey(of: id, deadline)
    }

    /// This read needs only the role signerVerifier, and does not count against the quota for lists.
    private func publicKey(of id: KeyVersion, _ deadline: Deadline) throws(BackendError) -> KeyDescription {
        do throws(BackendError) {
            return try pemPublicKey(of: id, deadline)
        } catch {
            // A post-quantum key has no default format.
            guard error.kind == .invalid || error.cause == .keyState else { throw error }
            let key = try BackendError.ignoring(.invalid, .forbidden) { () throws(BackendError) in
                try rawPublicKey(of: id, deadline)
            }
            guard let key else { throw error }
            return key
        }
    }

    private func rawPublicKey(of id: KeyVersion, _ deadline: Deadline) throws(BackendError) -> KeyDescription {
        let call = KMSCall(
            method: .get, path: settings.path(id) + "/publicKey?publicKeyFormat=NIST_PQC",
            doing: "get the public key of \(id.text)")
        let (name, bytes) = try checked(call, nil, deadline) { result in
            isFor(id, result)
                ? CRC32C.checked(result.publicKey?.data, result.publicKey?.crc32cChecksum).map {
                    (result.algorithm, $0)
                } : nil
        }
        let algorithm = try GoogleAlgorithm.named(name, of: id)
        var key = KeyDescription(id, algorithm)
        key.publicKey = try crypto(.protocolViolation, call.doing) { _ throws(CryptoError) in
            try ParameterSet.of(algorithm.type, bits: algorithm.bits)?.subjectPublicKeyInfo(bytes)
        }
        if !algorithm.name.hasSuffix("_EXTERNAL_MU") { messageSigners.withLock { _ = $0.insert(KeyID(id.text)) } }
        return key
    }

    private func pemPublicKey(of id: KeyVersion, _ deadline: Deadline) throws(BackendError) -> KeyDescription {
        let call = KMSCall(
            method: .get, path: settings.path(id) + "/publicKey", doing: "get the public key of \(id.text)")
        let response = try checked(call, nil, deadline) { result in
            isFor(id, result) && CRC32C.checked(result.pem?.utf8, result.pemCrc32c) != nil ? result : nil
        }
        var key = KeyDescription(id, try GoogleAlgorithm.named(response.algorithm, of: id))
        key.publicKey = try crypto(.protocolViolation, call.doing) { context throws(CryptoError) in
            try PublicKey(pem: response.pem ?? "", in: context).subjectPublicKeyInfo()
        }
        return key
    }
}

extension KeyDescription {
    fileprivate init(_ id: KeyVersion, _ algorithm: GoogleAlgorithm) {
        self.init(id, type: algorithm.type, operations: algorithm.purpose.operations)
        (bits, curve, binding) = (algorithm.bits, algorithm.curve, algorithm.binding)
    }
}
