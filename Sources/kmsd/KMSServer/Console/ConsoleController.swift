internal import FortanixAPI
internal import HTTPTypes
internal import Hummingbird
internal import KMSModel
internal import KMSStore

/// /console/session: users of the browser console sign in and out.
///
/// The session is one like any other, with limits of its own. Only its token comes in two halves (`SplitToken`).
struct ConsoleController {
    let core: KMSCore
    let settings: ConsoleSettings
    /// nil: the console shares the addresses of the API.
    let api: APIEndpoint?

    func addRoutes(to routes: RouteTable) {
        routes.open(.post, "/console/session") { request, context in try await signIn(request, context) }
        routes.open(.delete, "/console/session") { request, _ in
            let (token, _) = try SessionController(core: core).session(request)
            core.sessions.end(token)
            var response = Response.noContent
            response.setCookie(SplitToken.cookie("", lifetime: 0, for: request))
            return response
        }
    }

    private struct Answer: Encodable {
        let tokenType = "Bearer"
        var accessToken: String
        var expiresIn: Int
        var endsIn: Int
        var entityID: String
        var apiEndpoint: String?
        var recoveryCodes: [String]?
        var recoveryCodesLeft: Int?

        enum CodingKeys: String, CodingKey {
            case tokenType = "token_type"
            case accessToken = "access_token"
            case expiresIn = "expires_in"
            case endsIn = "ends_in"
            case entityID = "entity_id"
            case apiEndpoint = "api_endpoint"
            case recoveryCodes = "recovery_codes"
            case recoveryCodesLeft = "recovery_codes_left"
        }
    }

    private func signIn(_ request: Request, _ context: KMSContext) async throws -> Response {
        guard case .user = try Credential(request) else {
            throw KMSError.badRequest(
                "The console is for users, who sign in with email and password; apps log in at /sys/v1/session/auth")
        }
        let login = try await core.authenticateUser(request, for: .session, context)
        let endpoint = try await api?.url(authority: request.head.authority, core)
        let lifetime = ConsoleSettings.sessionSeconds
        let token = try await SessionController(core: core).begin(
            login, context, lifetime: lifetime, consoleIdle: settings.idleSeconds)
        let halves = SplitToken(token)
        let answer = Answer(
            accessToken: halves.ofPage, expiresIn: settings.idleSeconds, endsIn: lifetime, entityID: login.user.id,
            apiEndpoint: endpoint, recoveryCodes: login.recoveryCodes, recoveryCodesLeft: login.recoveryCodesLeft)
        var response = try Response.json(answer)
        response.setCookie(SplitToken.cookie(halves.ofCookie, lifetime: lifetime, for: request))
        return response
    }
}
