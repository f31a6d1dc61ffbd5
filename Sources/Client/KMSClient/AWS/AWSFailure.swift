internal import FoundationEssentials
internal import KMSBackend
internal import KMSSupport
internal import KMSTransport

/// A refusal of AWS: `{"__type":"prefix#NotFoundException","message":"…"}`. Only its type says what it is: nearly all
/// have status 400.
struct AWSFailure {
    private struct Body: Decodable {
        enum CodingKeys: String, CodingKey {
            case type = "__type"
            case message
            case Message
        }

        var type: String?
        var message: String?
        /// As some services spell it.
        var Message: String?
    }

    /// Without what is before `#` and after `:`.
    let type: String
    /// In one line.
    let message: String
    private let status: Int

    /// - Returns: nil for an answer that is no refusal of AWS's API: a load balancer's page.
    init?(_ response: HTTPResponse) {
        guard response.status >= 300, let body = try? JSONDecoder().decode(Body.self, from: Data(response.body)),
            let type = body.type, !type.isEmpty
        else { return nil }
        let name = type[(type.lastIndex(of: "#").map(type.index(after:)) ?? type.startIndex)...].prefix { $0 != ":" }
        self.type = String(name.prefix(80))
        let text = body.message ?? body.Message ?? ""
        message = String(text.split(whereSeparator: \.isWhitespace).joined(separator: " ").prefix(400))
        status = response.status
    }

    /// The status that the answer stands for: 429 for too many requests, 503 for a fault that may pass.
    static func status(of response: HTTPResponse) -> Int {
        guard response.status >= 300, let failure = AWSFailure(response) else { return response.status }
        switch failure.kind {
        case .throttled: return 429
        case .unavailable: return 503
        default: return response.status
        }
    }

    var kind: BackendError.Kind {
        switch type {
        case "NotFoundException", "InvalidArnException": .notFound
        case "AccessDeniedException", "AccessDenied", "DisabledException", "KMSInvalidStateException",
            "InvalidKeyUsageException":
            .forbidden
        case "AlreadyExistsException": .conflict
        case "UnsupportedOperationException", "InvalidAction", "UnknownOperationException": .unsupported
        case "ThrottlingException", "Throttling", "ThrottledException", "RequestThrottledException",
            "RequestThrottled", "RequestLimitExceeded", "TooManyRequestsException", "BandwidthLimitExceeded",
            "LimitExceededException", "SlowDown", "PriorRequestNotComplete":
            .throttled
        case "KMSInternalException", "DependencyTimeoutException", "KeyUnavailableException", "InternalFailure",
            "InternalServerError", "ServiceUnavailable", "ServiceUnavailableException":
            .unavailable
        case _ where isCredential: .unauthenticated
        default: status >= 500 ? .unavailable : .invalid
        }
    }

    var cause: BackendError.Cause? {
        switch type {
        case "AccessDeniedException": .accessRule
        case "DisabledException": .keyDisabled
        case "KMSInvalidStateException": .keyState
        case "KMSInvalidSignatureException": .invalidSignature
        default: nil
        }
    }

    /// The credentials are wrong or too old, and others may do.
    private var isCredential: Bool {
        [
            "UnrecognizedClientException", "InvalidClientTokenId", "InvalidSignatureException", "SignatureDoesNotMatch",
            "MissingAuthenticationTokenException", "MissingAuthenticationToken", "IncompleteSignature",
            "IncompleteSignatureException", "ExpiredTokenException", "ExpiredToken", "RequestExpired", "OptInRequired",
            "NotAuthorized",
        ].contains(type)
    }

    /// What helps; nil: the message says it.
    ///
    /// - Parameter origin: where the credentials came from.
    func remedy(region: String, origin: String) -> String? {
        let text = Array(message.lowercased().utf8)
        switch type {
        case "ExpiredTokenException", "ExpiredToken", "RequestExpired":
            return "the temporary credentials of \(origin) have expired; get new ones, and restart the program"
        case _ where text.offset(of: "signature expired") != nil || text.offset(of: "signature not yet current") != nil:
            return "this machine's clock is wrong; synchronize it (timedatectl set-ntp true)"
        case _
        where text.offset(of: "scoped to a valid region") != nil || text.offset(of: "scoped to correct region") != nil:
            return "api_endpoint is not in region \(region); set region to match the endpoint"
        case "InvalidSignatureException", "SignatureDoesNotMatch":
            return "the secret access key of \(origin) does not match its access key ID" + AWSFailure.libcurlAdvice
        case "IncompleteSignature", "IncompleteSignatureException": return "check libcurl" + AWSFailure.libcurlAdvice
        case _ where isCredential:
            return
                "AWS does not recognize the access key of \(origin): check that it is active, that any session token"
                + " belongs to it, and that region \(region) is enabled for the account"
        case "NotFoundException": return "keys are regional, and this slot's region is \(region)"
        case "DisabledException": return "enable the key: aws kms enable-key"
        case "KMSInvalidStateException" where text.offset(of: "deletion") != nil:
            return "to keep the key: aws kms cancel-key-deletion, then aws kms enable-key"
        case _ where kind == .throttled:
            return
                "the account's quota for region \(region) is exhausted; raise it in Service Quotas, or spread the keys"
                + " over more regions"
        default: return nil
        }
    }

    /// Replaces kmsctl's general remedy, which names the wrong cause for these errors.
    ///
    /// - Parameter operation: the operation that was refused.
    func exactRemedy(operation: String) -> String? {
        switch type {
        case "AccessDeniedException" where !operation.hasPrefix("List"):
            "Allow kms:\(operation) in the caller's policy. A key of another account also needs it in its key policy."
        case "DisabledException": "Enable the key: aws kms enable-key"
        case "KMSInvalidStateException": "Check the state of the key: aws kms describe-key"
        default: nil
        }
    }

    private static var libcurlAdvice: String {
        CurlLibrary.signsAllHeaders
            ? "" : "; or install libcurl 7.86 or newer: older versions may not sign everything that AWS requires"
    }
}

extension BackendError {
    /// An answer of AWS that is not 2xx.
    ///
    /// - Parameter secrets: of the request and its credentials; an answer that repeats a piece of one is not quoted.
    init(_ response: HTTPResponse, aws doing: String, region: String, origin: String, secrets: [Secret]) {
        let note = response.trace.map { " [\($0)]" } ?? ""
        guard let failure = AWSFailure(response) else {
            let kind: Kind =
                switch response.status {
                case 429: .throttled
                case 500...: .unavailable
                default: .protocolViolation
                }
            self.init(kind, "\(doing): \(response.status), which is not an AWS API response; check api_endpoint\(note)")
            return
        }
        var text = failure.message
        if secrets.contains(where: { $0.isQuoted(in: text) }) { text = "(not shown: the response contains a secret)" }
        let remedy = failure.remedy(region: region, origin: origin).map { "; " + $0 } ?? ""
        let sentence = text.isEmpty ? failure.type : "\(failure.type): \(text)"
        self.init(failure.kind, "\(doing): \(sentence)\(remedy)\(note)", cause: failure.cause)
    }
}
