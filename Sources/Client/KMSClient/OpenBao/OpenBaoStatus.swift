internal import FoundationEssentials
internal import KMSBackend
internal import KMSTransport

// What OpenBao means by its answers. Of a status alone one cannot tell: 500 may be the node's fault or the caller's.
extension OpenBao {
    static var statusOf: (@Sendable (HTTPResponse) -> Int)? {
        { response in
            switch response.status {
            // A standby that cannot ask its leader names it. During an election that is the one that has gone.
            case 307: 503
            // A performance standby of Vault Enterprise does not know a new token or key yet.
            case 412: 503
            case 500: standing(of: errors(in: response.body).first ?? "")
            default: response.status
            }
        }
    }

    /// A refused batch has its errors in `data`.
    static func origin(of response: HTTPResponse) -> HTTPResponse.Origin {
        let body = try? JSONDecoder().decode(OpenBaoErrors.self, from: Data(response.body))
        return body?.errors != nil || body?.request_id != nil ? .kms : .otherServer
    }

    private static func standing(of error: String) -> Int {
        if error.contains("active cluster node not found") { return 503 }
        // Vault's response to a token whose last part is no namespace.
        if error.contains(OpenBao.malformedToken) { return 403 }
        // As these begin, a request would fail at every node.
        let text = error.drop { !$0.isLetter && !$0.isNumber }
        let reason = text.hasPrefix("1 error occurred:") ? text.dropFirst(17).drop { !$0.isLetter } : text
        let isRefusal = [
            "crypto/", "no such key version", "requested ", "unsupported ", "refusing ", "input must be ",
            "message too long",
        ]
        .contains { reason.hasPrefix($0) }
        return isRefusal || OpenBaoKeySize.isExceeded(error) ? 400 : 500
    }

    static var malformedToken: String { "failed to look up namespace from the token" }

    /// What a 400 means, by its message. A refusal that depends on the key is not the fault of the request's data.
    static func kind(ofRefusal message: String) -> BackendError.Kind {
        let missing = ["key not found", "higher than the latest key version", "version does not exist", "is too new"]
        if missing.contains(where: { message.contains($0) }) { return .notFound }
        let forbidden = [
            "less than the minimum encryption key version", "below minimum decryption version", "disallowed by policy",
            "no such key version", "soft-deleted", "does not support signing", "not supported for key type",
            "not exportable",
        ]
        return forbidden.contains(where: { message.contains($0) }) ? .forbidden : .invalid
    }

    /// `errors` of an answer.
    static func errors(in body: [UInt8]) -> [String] {
        guard body.first == UInt8(ascii: "{") else { return [] }
        return (try? JSONDecoder().decode(OpenBaoErrors.self, from: Data(body)))?.errors ?? []
    }
}

struct OpenBaoErrors: Decodable {
    var errors: [String]?
    var request_id: String?
}
