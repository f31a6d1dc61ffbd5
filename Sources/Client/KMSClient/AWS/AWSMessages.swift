internal import FoundationEssentials
internal import KMSBackend
internal import KMSModel

// What AWS answers, as far as it is read.

struct AWSKeyMetadata: Decodable, Sendable {
    enum CodingKeys: String, CodingKey {
        case id = "KeyId"
        case spec = "KeySpec"
        case usage = "KeyUsage"
        case state = "KeyState"
        case origin = "Origin"
        case validTo = "ValidTo"
    }

    var id: String
    var spec: String?
    var usage: String?
    var state: String?
    var origin: String?
    /// When imported key material expires, in seconds since 1970.
    var validTo: Double?
}

/// Of DescribeKey and CreateKey.
struct AWSKeyAnswer: Decodable {
    enum CodingKeys: String, CodingKey { case metadata = "KeyMetadata" }

    var metadata: AWSKeyMetadata
}

struct AWSPublicKey: Decodable {
    enum CodingKeys: String, CodingKey { case der = "PublicKey" }

    var der: Data
}

struct AWSKeyList: Decodable {
    struct Entry: Decodable {
        enum CodingKeys: String, CodingKey { case id = "KeyId" }

        var id: String
    }

    enum CodingKeys: String, CodingKey {
        case keys = "Keys"
        case next = "NextMarker"
        case isTruncated = "Truncated"
    }

    var keys: [Entry]
    var next: String?
    var isTruncated: Bool?
}

struct AWSAlias: Decodable, Sendable {
    enum CodingKeys: String, CodingKey {
        case fullName = "AliasName"
        case key = "TargetKeyId"
        case date = "CreationDate"
    }

    /// `alias/…`
    var fullName: String
    /// nil: AWS has reserved the name for a key of its own.
    var key: String?
    /// In seconds since 1970.
    var date: Double?

    var name: String { String(fullName.dropFirst("alias/".count)) }
}

struct AWSAliasList: Decodable {
    enum CodingKeys: String, CodingKey {
        case aliases = "Aliases"
        case next = "NextMarker"
        case isTruncated = "Truncated"
    }

    var aliases: [AWSAlias]
    var next: String?
    var isTruncated: Bool?
}

struct AWSTagList: Decodable {
    struct Tag: Decodable, Sendable {
        enum CodingKeys: String, CodingKey {
            case key = "TagKey"
            case value = "TagValue"
        }

        var key: String
        var value: String
    }

    enum CodingKeys: String, CodingKey { case tags = "Tags" }

    var tags: [Tag]
}

struct AWSSignature: Decodable {
    enum CodingKeys: String, CodingKey {
        case key = "KeyId"
        case bytes = "Signature"
    }

    var key: String?
    var bytes: Data
}

/// Of GenerateMac.
struct AWSCode: Decodable {
    enum CodingKeys: String, CodingKey { case bytes = "Mac" }

    var bytes: Data
}

/// Of Decrypt.
struct AWSPlaintext: Decodable {
    enum CodingKeys: String, CodingKey { case bytes = "Plaintext" }

    var bytes: Data
}

/// Of DeriveSharedSecret.
struct AWSSharedSecret: Decodable {
    enum CodingKeys: String, CodingKey { case bytes = "SharedSecret" }

    var bytes: Data
}

struct AWSImportParameters: Decodable {
    enum CodingKeys: String, CodingKey {
        case token = "ImportToken"
        case publicKey = "PublicKey"
    }

    var token: Data
    var publicKey: Data
}

struct AWSVerification: Decodable {
    var isValid: Bool

    private enum CodingKeys: String, CodingKey { case isValid = "SignatureValid" }
}
