package import FoundationEssentials
package import KMSModel
package import KMSSupport
package import KMSTransport

/// One call of the API.
package struct KMSCall {
    package var method: HTTPRequest.Method = .post
    /// With the query, percent-encoded.
    package var path: String
    /// What is asked of the KMS, for messages.
    package var doing: String
    /// Whether the call may be made again when its fate is unknown: not when a second one would make a second object.
    package var isRepeatable = true
    /// What an error answer might repeat and must not be quoted for: plaintext, key material.
    package var secrets: [Secret] = []

    package init(
        method: HTTPRequest.Method = .post, path: String, doing: String, isRepeatable: Bool = true,
        secrets: [Secret] = []
    ) {
        self.method = method
        self.path = path
        self.doing = doing
        self.isRepeatable = isRepeatable
        self.secrets = secrets
    }
}

extension KMSSession {
    /// JSON there and back. Both bodies are wiped: either may hold plaintext or key material.
    package func call<Answer: Decodable>(
        _ call: KMSCall, _ body: some Encodable, as type: Answer.Type = Answer.self, deadline: Deadline
    ) throws(BackendError) -> Answer {
        try self.call(call, json: try WireJSON.encode(body), as: type, plain: { _ in nil }, deadline: deadline)
    }

    /// As above, for the calls that are made thousands of times a second.
    ///
    /// - Parameters:
    ///   - body: the JSON. Consumed: where somebody else had it as well, wiping would be done to a copy.
    ///   - plain: reads an answer of the usual form; nil leaves it to the decoder.
    package func call<Answer: Decodable>(
        _ call: KMSCall, json body: consuming [UInt8], as type: Answer.Type = Answer.self,
        plain: ([UInt8]) -> Answer?, deadline: Deadline
    ) throws(BackendError) -> Answer {
        var request = HTTPRequest(call.method, call.path, body: consume body, isRepeatable: call.isRepeatable)
        defer { request.wipeBody() }
        var response = try perform(&request, doing: call.doing, secrets: call.secrets, deadline: deadline)
        defer { response.wipeBody() }
        if let answer = plain(response.body) { return answer }
        return try WireJSON.decode(type, response, doing: call.doing)
    }

    package func call<Answer: Decodable>(
        _ call: KMSCall, fields: consuming JSONText, deadline: Deadline
    ) throws(BackendError) -> Answer {
        try self.call(call, json: fields.finish(), plain: { _ in nil }, deadline: deadline)
    }

    package func get<Answer: Decodable>(_ path: String, doing: String, deadline: Deadline) throws(BackendError)
        -> Answer
    {
        var request = HTTPRequest(.get, path)
        return try WireJSON.decode(Answer.self, perform(&request, doing: doing, deadline: deadline), doing: doing)
    }

    /// A call without body, whose answer has none.
    package func call(_ call: KMSCall, deadline: Deadline) throws(BackendError) {
        var request = HTTPRequest(call.method, call.path, isRepeatable: call.isRepeatable)
        _ = try perform(&request, doing: call.doing, deadline: deadline)
    }
}

extension HTTPRequest {
    package mutating func wipeBody() { body?.withUnsafeMutableBytes { Secret.wipe($0) } }
}

extension Data {
    /// The bytes of a secret, to be wiped after use.
    package init(_ secret: Secret) { self = secret.withBytes { Data($0) } }

    package mutating func wipe() { withUnsafeMutableBytes { Secret.wipe($0) } }
}

extension Secret {
    /// Takes the bytes over and zeroes the original.
    package convenience init(wiping data: inout Data) {
        self.init(data)
        data.wipe()
    }
}
