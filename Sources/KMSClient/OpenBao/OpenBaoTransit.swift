package import KMSBackend
internal import KMSModel
package import KMSSupport
package import KMSTransport
internal import OpenSSLCrypto

/// The API of the secrets engine Transit.
package final class OpenBaoTransit: Backend {
    let session: KMSSession
    let path: OpenBaoPath
    private let jwt: OpenBaoJWTFile?
    package let takesUserNames: Bool
    /// Reads keys and certificates in PEM. Made when there are some.
    private let context = Locked<LibraryContext?>(nil)

    package init(_ settings: OpenBaoSettings = OpenBaoSettings(), transport: any HTTPTransport) {
        path = OpenBaoPath(settings)
        jwt = settings.jwtFile
        takesUserNames = settings.way.hasUserNames
        session = KMSSession(OpenBaoDialect(settings: settings, path: path), transport: transport)
    }

    package var capabilities: Capabilities {
        [
            .signRSAPKCS1, .signRSAPSS, .signECDSA, .signTLS1, .signEdDSA, .mldsa, .signRSAOtherHashes, .hmac,
            .hmacOtherHashes, .decryptRSAOAEP, .openAESGCM,
            .generateRSA, .generateEC, .generateEdwards, .generateAES, .generateSecret, .importKeys,
        ]
    }

    package func authenticate(_ credential: Secret, deadline: Deadline) throws(BackendError) {
        try session.authenticate(credential, deadline: deadline)
    }

    package func reloadCredentialFiles() { jwt?.file.reload() }

    package var loginReport: LoginReport? { session.loginReport }

    package func signOut(deadline: Deadline) { session.signOut(deadline: deadline) }

    package func endSession(deadline: Deadline) { session.end(deadline: deadline) }

    package func health(deadline: Deadline) throws(BackendError) {
        let response = try session.send(OpenBao.healthRequest, deadline: deadline)
        guard response.isSuccess else { throw BackendError(response, session.dialect, doing: "health check") }
    }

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
        doing: String, isRepeatable: Bool = true, secrets: [Secret] = [], deadline: Deadline
    ) throws(BackendError) -> Content {
        let call = KMSCall(
            method: method, path: self.path.transit(path), doing: doing, isRepeatable: isRepeatable, secrets: secrets)
        return try session.call(
            call, json: body?.finish() ?? [], as: OpenBaoAnswer<Content>.self, plain: { _ in nil }, deadline: deadline
        ).data
    }
}
