internal import FortanixAPI
internal import FoundationEssentials
package import HTTPTypes
package import Hummingbird
package import KMSModel
internal import KMSStore

extension JSONEncoder {
    static var ofAnswers: JSONEncoder {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .withoutEscapingSlashes
        return encoder
    }
}

extension Response {
    package static func json(_ value: some Encodable, status: HTTPResponse.Status = .ok) throws -> Response {
        try encoded(value, status)
    }

    private static func encoded(_ value: some Encodable, _ status: HTTPResponse.Status) throws -> Response {
        let body = try JSONEncoder.ofAnswers.encode(value)
        return Response(
            status: status, headers: [.contentType: "application/json"],
            body: .init(byteBuffer: ByteBuffer(bytes: body)))
    }

    /// An object, which says so if it was never used.
    static func json(_ object: Sobject, status: HTTPResponse.Status = .ok) throws -> Response {
        var shown = object
        shown.lastusedAt = object.lastusedAt ?? .never
        return try encoded(shown, status)
    }

    /// For answers whose speed matters.
    package init(json: JSONText) {
        self.init(
            status: .ok, headers: [.contentType: "application/json"],
            body: .init(byteBuffer: ByteBuffer(bytes: json.finish())))
    }

    package static var noContent: Response { Response(status: .noContent) }
}
