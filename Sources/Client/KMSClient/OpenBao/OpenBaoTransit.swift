package import KMSBackend
internal import KMSModel
package import KMSSupport
package import KMSTransport
internal import OpenSSLCrypto

/// The API of the secrets engine Transit.
package final class OpenBaoTransit: Backend {
    let session: KMSSession
    let path: OpenBaoPath
    let settings: OpenBaoSettings
    let lastWrite: OpenBaoLastWrite
    private let lockout: LockoutGuard?
    /// Reads keys and certificates in PEM. Made when there are some.
    private let context = Locked<LibraryContext?>(nil)

    package init(_ settings: OpenBaoSettings = OpenBaoSettings(), transport: any HTTPTransport) {
        self.settings = settings
        path = OpenBaoPath(settings)
        lastWrite = OpenBaoLastWrite()
        lockout = settings.way.hasUserNames ? LockoutGuard() : nil
        let dialect = OpenBaoDialect(settings: settings, path: path, lastWrite: lastWrite, lockout: lockout)
        session = KMSSession(dialect, transport: transport)
    }

    /// Another mount in the same session.
    init(_ other: OpenBaoTransit, mount: String) {
        var settings = other.settings
        settings.mount = mount
        self.settings = settings
        path = OpenBaoPath(settings)
        lastWrite = other.lastWrite
        lockout = other.lockout
        session = other.session
    }

    package func inGroup(_ name: String) -> any Backend { OpenBaoTransit(self, mount: name) }

    package var takesUserNames: Bool { settings.way.hasUserNames }

    package var capabilities: Capabilities {
        [
            .signRSAPKCS1, .signRSAPSS, .signECDSA, .signTLS1, .signEdDSA, .mldsa, .signRSAOtherHashes, .hmac,
            .hmacOtherHashes, .decryptRSAOAEP, .openAESGCM,
            .generateRSA, .generateEC, .generateEdwards, .generateAES, .generateSecret, .importKeys, .reusedKeyIDs,
        ]
    }

    package func authenticate(_ credential: Secret, deadline: Deadline) throws(BackendError) {
        try session.authenticate(credential, deadline: deadline)
    }

    package func checkForm(of credential: Secret) throws(BackendError) { try session.dialect.checkForm(of: credential) }

    package func reloadCredentialFiles() { settings.jwtFile?.file.reload() }

    package var loginReport: LoginReport? { session.loginReport }

    package func signOut(deadline: Deadline) { session.signOut(deadline: deadline) }

    package func endSession(deadline: Deadline) { session.end(deadline: deadline) }

    package func health(deadline: Deadline) throws(BackendError) {
        let response = try session.send(OpenBao.healthRequest, deadline: deadline)
        guard response.isSuccess else { throw BackendError(response, session.dialect, doing: "health check") }
    }

    package func keepReady(deadline: Deadline) throws(BackendError) -> Int? {
        try session.keepAlive(deadline: deadline) { () throws(BackendError) in
            var request = HTTPRequest(.get, path.ownToken("lookup"))
            do throws(BackendError) {
                var response = try session.perform(&request, doing: "look up the token", deadline: deadline)
                response.wipeBody()
            } catch {
                // A policy can deny the lookup to a valid token.
                guard error.cause == .accessRule else { throw error }
            }
        }
    }

    package func forgetRefusedLogins() { lockout?.endPauses() }

    func libraryContext(doing: String) throws(BackendError) -> LibraryContext {
        do throws(CryptoError) {
            return try context.kept { () throws(CryptoError) in try LibraryContext() }
        } catch {
            throw BackendError(.noMemory, "\(doing): \(error)")
        }
    }

    /// What a request to `path` of the engine answers with.
    func call<Content: Decodable>(
        _ path: String, _ body: JSONText? = nil, method: HTTPRequest.Method = .post, as type: Content.Type,
        doing: String, secrets: [Secret] = [], deadline: Deadline
    ) throws(BackendError) -> Content {
        let call = KMSCall(method: method, path: self.path.transit(path), doing: doing, secrets: secrets)
        func send(_ body: JSONText?) throws(BackendError) -> Content {
            try session.call(
                call, json: body?.finish() ?? [], as: OpenBaoAnswer<Content>.self, plain: { _ in nil },
                deadline: deadline
            ).data
        }
        // A read often expects that a key is missing.
        guard method != .get, lastWrite.mayBeUnseen else { return try send(body) }
        return try outlastingLag(deadline) { () throws(BackendError) in try send(body) }
    }
}
