// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import KMSSupport
import KMSTransport

/// A response of the KMS without the user's words.
struct RedactedResponse: Encodable, Sendable {
    let backend: String
    let step: String
    let method: String
    let status: Int
    let body: JSONValue?

    /// Fields whose values the service chooses from a fixed list.
    private static let enumerations: Set<String> = [
        "code", "status", "reason", "__type", "kty", "crv", "key_ops", "algorithm", "state", "purpose",
        "protectionLevel", "KeySpec", "KeyUsage", "KeyState", "Origin", "SigningAlgorithm", "type", "obj_type",
        "elliptic_curve", "expires_in", "lease_duration",
    ]

    /// Fields whose structure is kept. Others, such as tags, can have the user's words in their names.
    private static let structures: Set<String> = [
        "error", "errors", "innererror", "message", "details", "violations", "key", "kid", "name", "value",
        "attributes", "enabled", "exp", "nbf", "managed", "nextLink", "nextPageToken", "cryptoKeys",
        "cryptoKeyVersions", "pem", "signature", "KeyMetadata", "Signature", "Aliases", "Truncated", "NextMarker",
        "data", "auth", "renewable",
    ]

    static func redacted(_ value: JSONValue, isEnumeration: Bool = false) -> JSONValue {
        switch value {
        case .null, .flag: return value
        case .integer, .number: return isEnumeration ? value : .integer(0)
        case .text(let text):
            let isWord =
                text.count <= 48 && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_-".contains($0)) }
            return isEnumeration && isWord ? value : .text("…")
        case .array(let items): return .array(items.prefix(8).map { redacted($0, isEnumeration: isEnumeration) })
        case .object(let fields):
            var kept: [String: JSONValue] = [:]
            for (name, field) in fields where enumerations.contains(name) || structures.contains(name) {
                kept[name] = redacted(field, isEnumeration: enumerations.contains(name))
            }
            return .object(kept)
        }
    }
}

/// Keeps the redacted form of each response.
final class RecordingTransport: HTTPTransport {
    private let inner: any HTTPTransport
    private let responses: Locked<[(method: String, status: Int, body: JSONValue?)]> = Locked([])

    init(_ inner: any HTTPTransport) { self.inner = inner }

    var counters: Counters { inner.counters }

    func perform(_ request: HTTPRequest, deadline: Deadline) throws(TransportError) -> HTTPResponse {
        let response = try inner.perform(request, deadline: deadline)
        let body = (try? JSONDecoder().decode(JSONValue.self, from: Data(response.body))).map {
            RedactedResponse.redacted($0)
        }
        responses.withLock { $0.append((request.method.rawValue, response.status, body)) }
        return response
    }

    /// The responses since the last call.
    func take(backend: String, step: String) -> [RedactedResponse] {
        responses.withLock { exchange(&$0, with: []) }.map {
            .init(backend: backend, step: step, method: $0.method, status: $0.status, body: $0.body)
        }
    }
}
