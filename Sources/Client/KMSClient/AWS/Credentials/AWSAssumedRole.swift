internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport

/// A role that AWS's Security Token Service gives out: for the token of another identity provider, as Kubernetes has them
/// on EKS, or to who has other credentials.
final class AWSAssumedRole: AWSTemporaryCredentials {
    enum Proof: Sendable {
        case webIdentity(CredentialFile<Secret>, path: String)
        case credentials(AWSCredentialSource)
    }

    /// What the role is asked for with.
    struct Terms: Sendable {
        let role: String
        /// The line or variable that names the role.
        let origin: String
        /// Named in AWS's own log.
        var session = "kms-pkcs11"
        var externalID: String?
        var seconds: String?
    }

    private let terms: Terms
    private let proof: Proof
    private let service: AWSTokenService

    init(_ terms: Terms, _ proof: Proof, at service: AWSTokenService) {
        self.terms = terms
        self.proof = proof
        self.service = service
    }

    var origin: String { "the role \(terms.role)" }

    var fixedKey: AWSAccessKey? {
        switch proof {
        case .webIdentity: nil
        case .credentials(.fixed(let key, _)): key
        case .credentials(.temporary(let other)): other.fixedKey
        }
    }

    var tokenFile: CredentialFile<Secret>? {
        switch proof {
        case .webIdentity(let file, _): file
        case .credentials(.fixed): nil
        case .credentials(.temporary(let other)): other.tokenFile
        }
    }

    /// What the role is assumed with, for `kmsctl doctor`.
    private var basis: String {
        switch proof {
        case .webIdentity(_, let path): "the token in \(path)"
        case .credentials(.fixed(_, let origin)): origin
        case .credentials(.temporary(let other)): other.origin
        }
    }

    /// In milliseconds. Requests go on meanwhile, as long as the credentials that are there are good.
    private static var patience: Int { 5_000 }

    func fetch(deadline: Deadline) throws(BackendError) -> AWSAccessKey {
        // Not an error of the configuration: a program that gives a PIN does not use the role.
        guard terms.role.hasPrefix("arn:") else {
            throw BackendError(
                .unauthenticated, "\(terms.origin): the role \"\(terms.role.prefix(80))\" is not an ARN",
                remedy: "Write the role's ARN, as in arn:aws:iam::111122223333:role/web.")
        }
        let deadline = deadline.limited(toMilliseconds: AWSAssumedRole.patience)
        var (request, secrets) = try request(deadline)
        defer { request.wipeBody() }
        request.expectsJSON = false
        var response: HTTPResponse
        do throws(TransportError) {
            response = try service.connection.perform(request, deadline: deadline)
        } catch {
            var failure = BackendError(error)
            let cause = failure.message
            guard error.kind != .protocolViolation else { throw foreignAnswer(cause) }
            failure.message = "\(origin) cannot be assumed: \(cause)"
            failure.remedy = service.remedy
            throw failure
        }
        defer { response.wipeBody() }
        switch AWSTokenAnswer(response.body) {
        case .credentials(let id, let secret, let token, let end)? where response.isSuccess:
            return AWSAccessKey(
                id: id, secret: secret, token: token, end: end, owner: "\(origin), assumed with \(basis)")
        case .error(let code, let message)?:
            throw refusal(code, message, status: response.status, hiding: secrets)
        default:
            guard response.status >= 500 || response.status == 429 else {
                throw foreignAnswer("status \(response.status), with neither credentials nor an error in STS's XML")
            }
            // `TokenService` may have replaced the status.
            let cause = response.status == 429 ? "status 429" : "a server error"
            throw BackendError(.unavailable, "assume \(origin): \(cause)", remedy: service.remedy)
        }
    }

    /// The request, and its secrets.
    private func request(_ deadline: Deadline) throws(BackendError) -> (HTTPRequest, [Secret]) {
        var fields: [(name: String, value: String)] = [
            ("Version", "2011-06-15"), ("RoleArn", terms.role), ("RoleSessionName", terms.session),
        ]
        if let seconds = terms.seconds { fields.append(("DurationSeconds", seconds)) }
        switch proof {
        case .webIdentity(let file, _):
            file.reload()
            let token = file.value
            fields.append(("Action", "AssumeRoleWithWebIdentity"))
            return (TokenService.post("/", fields, secrets: [("WebIdentityToken", token)], accept: "text/xml"), [token])
        case .credentials(let source):
            let key =
                switch source {
                case .fixed(let key, _): key
                case .temporary(let other): try other.fetch(deadline: deadline)
                }
            fields.append(("Action", "AssumeRole"))
            if let externalID = terms.externalID { fields.append(("ExternalId", externalID)) }
            var request = HTTPRequest(.post, "/", body: Array(TokenService.form(fields).utf8))
            request.headers = key.formHeaders(region: service.region)
            return (request, key.secrets)
        }
    }

    /// Not a protocol violation, for which kmsctl would suspect the endpoint of the KMS.
    private func foreignAnswer(_ cause: String) -> BackendError {
        BackendError(
            .unavailable,
            "assume \(origin): \(service.endpoint.value) does not respond like STS (\(cause));"
                + " check sts_endpoint", remedy: service.remedy)
    }

    private func refusal(_ code: String, _ message: String, status: Int, hiding secrets: [Secret]) -> BackendError {
        func shown(_ text: String, limit: Int) -> String {
            let words = text.unicodeScalars.split { $0.value <= 0x20 || $0.value == 0x7F }
            let line = String(words.map { String($0) }.joined(separator: " ").prefix(limit))
            return secrets.contains { $0.isQuoted(in: line) } ? "(not shown: the response contains a secret)" : line
        }
        let text = "assume \(origin): \(shown(code, limit: 80)) \(shown(message, limit: 300))"
        guard status < 500, status != 429 else { return BackendError(.unavailable, text, remedy: service.remedy) }
        let remedy =
            switch (proof, code) {
            case (.webIdentity, "ExpiredTokenException"):
                "this program must be able to read the token file, which is rotated periodically"
            case (.webIdentity, _): "does the role trust this identity provider and service account?"
            case (.credentials, _):
                "does the role trust these credentials, and are they allowed to call sts:AssumeRole?"
            }
        return BackendError(.unauthenticated, "\(text); \(remedy)")
    }
}

/// Where the Security Token Service is.
struct AWSTokenService: Sendable {
    let region: String
    let connection: TokenService
    let endpoint: AWSSharedFile.Setting

    init(_ slot: Configuration.Slot, region: String, endpoint: AWSSharedFile.Setting) {
        self.region = region
        self.endpoint = endpoint
        connection = TokenService(
            endpoint.value, slot, name: "the STS endpoint", plainAddresses: [], maxBytes: XMLLeaves.maximumBytes,
            status: Self.status)
    }

    /// The remedy for an outage.
    var remedy: String {
        if endpoint.isOfRegion, let mistake = AWSRegion.mistake(in: region) {
            return "The STS endpoint is derived from the region, but \(mistake). Or set sts_endpoint."
        }
        return "Check that this machine can reach STS at \(endpoint.value) (sts_endpoint), and try again."
    }

    /// For who needs it: to others a wrong address does not matter.
    func checked() throws(ConfigurationError) -> AWSTokenService {
        _ = try endpoint.url(allowsLoopbackHTTP: true)
        return self
    }

    /// The status that the transport acts on: it retries 429 and 503. STS sends some transient errors with status 400.
    private static func status(of response: HTTPResponse) -> Int? {
        guard !response.isSuccess, case .error(let code, _)? = AWSTokenAnswer(response.body) else { return nil }
        if ["Throttling", "ThrottlingException", "RequestLimitExceeded"].contains(code) { return 429 }
        return code == "IDPCommunicationError" ? 503 : nil
    }
}
