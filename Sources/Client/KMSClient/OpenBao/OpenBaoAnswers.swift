/// What answers have around their data.
struct OpenBaoAnswer<Content: Decodable>: Decodable { var data: Content }

/// Of a login, and of a renewal.
struct OpenBaoLogin: Decodable {
    struct Auth: Decodable {
        var clientToken: String?
        var entityID: String?
        /// In seconds; 0: for ever.
        var leaseDuration: Int?
        /// 0: no limit.
        var uses: Int?

        private enum CodingKeys: String, CodingKey {
            case clientToken = "client_token"
            case entityID = "entity_id"
            case leaseDuration = "lease_duration"
            case uses = "num_uses"
        }
    }

    var auth: Auth?
}

/// Of a look at a token.
struct OpenBaoToken: Decodable {
    var entityID: String?
    var isRenewable: Bool?
    /// In seconds; 0: for ever.
    var seconds: Int?
    /// The token's time to live at its creation.
    var initialSeconds: Int?
    /// The seconds for which each renewal extends a periodic token.
    var period: Int?
    /// The limit of renewals in seconds since the token's creation; 0: none of its own.
    var explicitMaxTTL: Int?
    /// The uses that remain after this lookup. 0: no limit; negative: none.
    var uses: Int?

    private enum CodingKeys: String, CodingKey {
        case entityID = "entity_id"
        case isRenewable = "renewable"
        case seconds = "ttl"
        case initialSeconds = "creation_ttl"
        case period
        case explicitMaxTTL = "explicit_max_ttl"
        case uses = "num_uses"
    }
}

/// For an empty mount, Vault omits `keys`.
struct OpenBaoNames: Decodable { var keys: [String]? }

/// Of an operation with a key. One of the fields is there.
struct OpenBaoResult: Decodable {
    /// `vault:v1:` and base64; 1 is the version of the key.
    var signature: String?
    /// As `signature`.
    var hmac: String?
    var valid: Bool?
    /// Base64.
    var plaintext: String?
}
