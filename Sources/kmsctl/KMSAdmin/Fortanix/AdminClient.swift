import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSBackend
import KMSClient
import KMSSupport
import KMSTransport

/// The KMS's REST API as kmsctl uses it: one request, JSON in and out, failures as `CommandFailure`.
package final class AdminClient {
    package enum Identity {
        case user(email: String, id: String?)
        case app
        case nobody
    }

    package let target: Target
    package private(set) var identity: Identity
    /// Of the app that is logged in.
    package private(set) var appID: String?
    package private(set) var loginReport: LoginReport?
    /// How often the KMS has lost the session, as after a restart or a restore.
    package private(set) var renewedSessions: Int = 0
    /// The node that sent the last response.
    package private(set) var node: String
    private let transport: any HTTPTransport
    private let timeoutMilliseconds: Int
    private let showsProgress: Bool
    private var authorization: Secret?
    private lazy var tokens = TokenLabels(target)
    private var knownAsKmsd: Bool?
    package let names = NameBook()
    package var isShared: Bool = false
    package var chainFolder: ChainFolder?

    package init(_ target: Target, options: ConnectionOptions, transport: (any HTTPTransport)? = nil) throws {
        self.target = target
        node = target.endpoint.text
        self.transport = try transport ?? target.transport()
        timeoutMilliseconds = options.timeout * 1000
        showsProgress = !options.json
        identity = .nobody
    }

    package var isAtFallbackNode: Bool { target.primaryEndpoint.map { $0 != node } ?? false }

    /// The client of a command, with the target's credential.
    package static func connect(_ options: ConnectionOptions) throws -> AdminClient {
        try connect(to: try options.target(for: .administration), options)
    }

    package static func connect(
        to target: Target, _ options: ConnectionOptions, transport: (any HTTPTransport)? = nil
    ) throws -> AdminClient {
        let client = try AdminClient(target, options: options, transport: transport)
        switch target.credential {
        case .missing(let failure): throw failure
        case .app(let key):
            client.appID = try client.authenticate(basic: key).entityID
            client.identity = .app
        case .user(let session):
            client.authorization = session.authorization
            client.identity = .user(email: session.user, id: session.userID)
            if let id = session.userID { client.names.learn(session.user, of: id) }
        }
        return client
    }

    /// Opens a session (reference: Session endpoints).
    ///
    /// - Parameter basic: base64 of `name:secret`; an API key is that already.
    @discardableResult
    package func authenticate(basic: Secret, proof: SecondFactorProof? = nil) throws -> AuthResponse {
        authorization = Secret(joining: [Secret("Basic "), basic])
        let answer = try send(
            .post, "/sys/v1/session/auth", body: proof, doing: "authenticating", as: AuthResponse.self)
        useSession(answer)
        return answer
    }

    private func useSession(_ answer: AuthResponse) {
        authorization = Secret("Bearer " + answer.accessToken)
        loginReport = answer.credentialValidUntil.map(LoginReport.init(replacedAPIKeyUntil:))
    }

    package func beginEnrollment(basic: Secret, proof: SecondFactorProof?) throws -> TOTPEnrollment {
        authorization = Secret(joining: [Secret("Basic "), basic])
        return try send(
            .post, "/sys/v1/totp/enroll", body: proof, doing: "setting up the second factor", as: TOTPEnrollment.self)
    }

    /// Ends the session that `connect` opened for an app. Failures do not matter: it ends by itself.
    package func close() {
        guard case .app = identity else { return }
        _ = try? perform(.post, "/sys/v1/session/terminate", body: nil, doing: "ending the session")
    }

    /// Whether the KMS is kmsd. Any other server gets only requests that Fortanix's published API has.
    package func isKmsd() throws -> Bool {
        if let knownAsKmsd { return knownAsKmsd }
        do {
            knownAsKmsd = try get("/sys/v1/version", doing: "reading the KMS's version", as: VersionResponse.self)
                .isKmsd
        } catch let failure as CommandFailure where failure.isRefusal || failure.code == .notFound {
            // A reverse proxy may hide the version.
            knownAsKmsd = false
        }
        return knownAsKmsd == true
    }

    /// - Parameter feature: a command or option that Fortanix DSM has no request for.
    package func requireKmsd(for feature: String, remedy: String) throws {
        guard try !isKmsd() else { return }
        throw CommandFailure(
            .refused, "only kmsd supports \(feature), and \(node) does not identify itself as kmsd", remedy: remedy)
    }

    /// Returns nil if a request of `body` needs approval.
    func unlessApprovalIsNeeded<Result>(_ body: () throws -> Result) throws -> Result? {
        do {
            return try body()
        } catch let failure as CommandFailure where failure.cause == .refusal(.approvalRequired) {
            return nil
        }
    }

    package func view(_ key: Sobject) -> KeyView {
        KeyView(
            withoutInheritedNames(key), token: tokens.label(of: key, self), isOnlyToken: !tokens.areSeveral,
            group: key.groupID.flatMap { names.name(of: $0, in: .groups, self) })
    }

    /// The key as the module shows it to programs.
    private func withoutInheritedNames(_ key: Sobject) -> Sobject {
        do {
            return try InheritedName.removed(from: key) { name in
                InheritedName.held(among: try all(Sobject.self, where: [name.filter])).contains(name)
            }
        } catch {
            Output.noteOnce(
                "cannot check whether a replaced key has passed on its ID: \(CommandFailure(error).message)")
            return key
        }
    }

    package func get<Answer: Decodable>(_ path: String, doing: String, as type: Answer.Type) throws -> Answer {
        try send(.get, path, doing: doing, as: type)
    }

    package func send<Answer: Decodable>(
        _ method: HTTPRequest.Method, _ path: String, body: (some Encodable)? = String?.none, doing: String,
        as type: Answer.Type
    ) throws -> Answer {
        try decode(type, from: perform(method, path, body: body.map { try encode($0) }, doing: doing), doing: doing)
    }

    private func decode<Answer: Decodable>(_ type: Answer.Type, from response: HTTPResponse, doing: String) throws
        -> Answer
    {
        do {
            return try JSONDecoder().decode(type, from: Data(response.body))
        } catch {
            throw CommandFailure.unintelligible(doing, target, cause: error)
        }
    }

    package func send(
        _ method: HTTPRequest.Method, _ path: String, body: (some Encodable)? = String?.none, doing: String
    ) throws {
        _ = try perform(method, path, body: body.map { try encode($0) }, doing: doing)
    }

    /// A body and an answer of the caller's own making; the answer's bytes are JSON, or nothing.
    package func sendRaw(_ method: HTTPRequest.Method, _ path: String, body: [UInt8]?, doing: String) throws -> [UInt8]
    {
        Array(try perform(method, path, body: body, doing: doing).body)
    }

    private func encode(_ value: some Encodable) throws -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .withoutEscapingSlashes
        return Array(try encoder.encode(value))
    }

    private func perform(
        _ method: HTTPRequest.Method, _ path: String, body: [UInt8]?, doing: String
    ) throws -> HTTPResponse {
        // The body of a login is a code, which works only once.
        var request = HTTPRequest(
            method, path, authorization: authorization, body: body,
            isRepeatable: method == .get || (path.hasSuffix("/auth") && body == nil))
        var response = try exchange(request, doing: doing)
        // kmsd forgets its sessions when it restarts, and every KMS ends idle ones. It has not run the request.
        if response.status == 401, !path.hasPrefix("/sys/v1/session/"), case .app(let key) = target.credential,
            case .app = identity
        {
            try renewSession(key, at: response.node)
            request.authorization = authorization.map(Authorization.init)
            request.node = response.node
            response = try exchange(request, doing: doing)
        }
        guard response.isSuccess else { throw failure(response, to: request, doing: doing) }
        return response
    }

    /// Whether the KMS accepts another API key. It opens no session.
    package func accepts(_ credential: Secret) throws -> Bool {
        let doing = "testing a credential"
        let request = HTTPRequest(
            .get, "/crypto/v1/keys?name=-", authorization: Secret(joining: [Secret("Basic "), credential]), body: nil,
            isRepeatable: true)
        let response = try exchange(request, doing: doing)
        // kmsd responds with 429 after several refusals.
        guard response.isSuccess || [401, 429].contains(response.status) else {
            throw failure(response, to: request, doing: doing)
        }
        return response.isSuccess
    }

    /// Another node may be a copy of kmsd, whose session this node would not know.
    private func renewSession(_ key: Secret, at node: Int) throws {
        let doing = "authenticating"
        let basic = Secret(joining: [Secret("Basic "), key])
        var request = HTTPRequest(.post, "/sys/v1/session/auth", authorization: basic, body: nil, isRepeatable: true)
        request.node = node
        let response = try exchange(request, doing: doing)
        guard response.isSuccess else { throw failure(response, to: request, doing: doing) }
        useSession(try decode(AuthResponse.self, from: response, doing: doing))
        renewedSessions += 1
    }

    private func exchange(_ request: HTTPRequest, doing: String) throws -> HTTPResponse {
        let response: HTTPResponse
        do {
            response = try Progress.during("\(doing) at \(node)", isShown: showsProgress) {
                try transport.perform(request, deadline: Deadline(milliseconds: timeoutMilliseconds))
            }
        } catch let error as TransportError {
            throw target.failure(error)
        }
        node = target.slot.endpoints.dropFirst(response.node).first ?? node
        if let primary = target.primaryEndpoint, isAtFallbackNode {
            Output.noteOnce(
                "using \(node) instead of \(primary); changes on a copy of kmsd are not replicated to the original")
        }
        return response
    }

    private func failure(_ response: HTTPResponse, to request: HTTPRequest, doing: String) -> CommandFailure {
        let sentence = Self.sentence(response)
        let message = "\(doing): \(sentence) (HTTP \(response.status))"
        if let redirect = response.redirect {
            return CommandFailure(
                .unreachable, "\(doing): \(node) \(response.redirection(to: redirect))",
                remedy:
                    "If that is the KMS, set its URL, without the request path, in --endpoint, KMSCTL_ENDPOINT or the"
                    + " configuration. Otherwise a proxy is redirecting the requests.")
        }
        let refusal = KnownRefusal(message: sentence)
        let cause = refusal.map(CommandFailure.Cause.refusal) ?? (response.status == 403 ? nil : .invalidRequest)
        switch (response.status, identity) {
        case (401, .user):
            guard case .user(let session) = target.credential, session.endpoint != node else {
                return .notLoggedIn("the session has expired or was terminated")
            }
            return .notLoggedIn("the session is from \(session.endpoint), and is not valid at \(node)")
        case (401, _): return CommandFailure(.unauthenticated, message, cause: cause, remedy: "Check the credential.")
        case (403, _) where refusal == .approvalRequired:
            return CommandFailure(
                .refused, message, cause: cause,
                remedy: ApprovalHint.remedy(method: request.method.rawValue, path: request.path, body: request.body))
        case (409, _) where refusal == .nameTaken:
            return CommandFailure(
                .refused, message, cause: cause,
                remedy: "Choose another name, or use the existing one. Names are unique across all groups.")
        case (403, .app) where refusal != .voteSuspended:
            return CommandFailure(
                .refused, message, cause: .denied,
                remedy:
                    "You are acting as an app. To act as a user, unset FORTANIX_API_KEY, omit --api-key-file, and run"
                    + " `kmsctl login`. A web server's app must keep only SIGN. Another app needs the permission in the group"
                    + " (`kmsctl app update`), and the object needs the operation.")
        case (404, .nobody): return CommandFailure(.unreachable, message, remedy: Remedy.notAnAPI(target.endpoint))
        case (404, _): return CommandFailure(.notFound, message)
        case (429, _), (502...504, _): return CommandFailure(.unreachable, message, remedy: "Try again later.")
        case (507, _):
            return CommandFailure(
                .unreachable, message,
                remedy: "Free up space on the KMS's disk. With kmsd, run `kmsd archive-log` there.")
        case (500..., _):
            return CommandFailure(.unreachable, message, remedy: "The KMS reported a server error: check its log.")
        default: return CommandFailure(.refused, message, cause: cause)
        }
    }

    /// The body of an error is its message, as plain text or as `{"message": …}`.
    private static func sentence(_ response: HTTPResponse) -> String {
        struct Body: Decodable { var message: String }
        let text =
            (try? JSONDecoder().decode(Body.self, from: Data(response.body)))?.message
            ?? String(decoding: response.body.prefix(1000), as: UTF8.self)
        let line = Output.printable(text)
        return line.allSatisfy({ $0 == " " }) ? "the KMS gives no reason" : line
    }
}
