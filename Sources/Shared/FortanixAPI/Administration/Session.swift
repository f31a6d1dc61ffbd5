package import KMSModel

/// Answer of POST /sys/v1/session/auth.
package struct AuthResponse: Codable, Sendable {
    /// kmsd's header `Connection` for an app's login. Every HTTP proxy removes or changes that header, so a client that
    /// receives it unchanged is connected to kmsd itself.
    package static var directConnection: String { "keep-alive, kmsd" }

    package var tokenType: String
    /// Idle time-out in seconds; each use of the token starts it again.
    package var expiresIn: Int
    package var accessToken: String
    package var entityID: String
    /// kmsd only: the new recovery codes, if the login completed an enrollment.
    package var recoveryCodes: [String]?
    /// kmsd only: the number of unused recovery codes, if the login used one.
    package var recoveryCodesLeft: Int?
    /// kmsd only: when the API key expires, if a reset has replaced it.
    package var credentialValidUntil: Timestamp?
    private var allowedMFAMethods: [IgnoredValue]?
    private var fido2Options: IgnoredValue?
    private var u2fChallenge: IgnoredValue?

    /// Whether the token is unusable until the user presents a second factor.
    package var needsSecondFactor: Bool {
        allowedMFAMethods?.isEmpty == false || fido2Options != nil || u2fChallenge != nil
    }

    package enum CodingKeys: String, CodingKey {
        case tokenType = "token_type"
        case expiresIn = "expires_in"
        case accessToken = "access_token"
        case entityID = "entity_id"
        case recoveryCodes = "recovery_codes"
        case recoveryCodesLeft = "recovery_codes_left"
        case credentialValidUntil = "credential_valid_until"
        case allowedMFAMethods = "allowed_mfa_methods"
        case fido2Options = "fido2_assertion_options"
        case u2fChallenge = "challenge"
    }

    package init(accessToken: String, expiresIn: Int, entityID: String) {
        tokenType = "Bearer"
        self.expiresIn = expiresIn
        self.accessToken = accessToken
        self.entityID = entityID
        allowedMFAMethods = []
    }
}

/// Body of POST /sys/v1/session/select_account.
package struct SelectAccountRequest: Codable, Sendable {
    package var acctID: String

    package enum CodingKeys: String, CodingKey { case acctID = "acct_id" }

    package init(acctID: String) { self.acctID = acctID }
}

/// Answer of GET /sys/v1/version.
package struct VersionResponse: Codable, Sendable {
    package var version: String
    package var apiVersion: String
    package var serverMode: String
    /// kmsd's name. DSM has no such field.
    package var product: String?

    /// Whether the server has kmsd's extensions of the API.
    package var isKmsd: Bool { product == "kmsd" }

    package enum CodingKeys: String, CodingKey {
        case version
        case apiVersion = "api_version"
        case serverMode = "server_mode"
        case product
    }

    package init(version: String, apiVersion: String, serverMode: String, product: String) {
        self.version = version
        self.apiVersion = apiVersion
        self.serverMode = serverMode
        self.product = product
    }
}
