import FoundationEssentials
import Hummingbird
import KMSServer
import KMSStore
import KMSSupport
import Logging
import NIOCore
import NIOEmbedded

/// Requests that go straight to the router, without a connection.
extension TestKMS {
    struct Answer {
        var status: Int
        var headers: HTTPFields
        var body: ByteBuffer
        var text: String { String(buffer: body) }

        func json<Value: Decodable>(_ type: Value.Type) throws -> Value {
            do {
                return try JSONDecoder().decode(type, from: Data(body.readableBytesView))
            } catch {
                throw UnexpectedAnswer(status: status, text: text, cause: error)
            }
        }
    }

    struct UnexpectedAnswer: Error {
        let status: Int
        let text: String
        let cause: any Error
    }

    /// The context of such a request. Hummingbird looks for the request's ID in the logger's metadata.
    static func context(from address: SocketAddress? = nil) -> KMSContext {
        var logger = logger
        logger[metadataKey: "hb.request.id"] = "\(newID())"
        let channel = NIOAsyncTestingChannel()
        channel.remoteAddress = address
        return KMSContext(source: .init(channel: channel, logger: logger))
    }

    /// The same KMS, for a client with this address.
    func from(_ address: String) throws -> TestKMS {
        var kms = self
        kms.clientAddress = try SocketAddress(ipAddress: address, port: 1)
        return kms
    }

    func ask(_ method: HTTPRequest.Method, _ path: String, _ body: String? = nil, as authorization: String? = nil)
        async throws -> Answer
    {
        var headers: HTTPFields = [:]
        headers[.authorization] = authorization
        let buffer = body.map { ByteBuffer(string: $0) }
        headers[.contentLength] = buffer.map { String($0.readableBytes) }
        return try await send(method, path, headers, RequestBody(buffer: buffer ?? ByteBuffer()))
    }

    func send(
        _ method: HTTPRequest.Method, _ path: String, _ headers: HTTPFields,
        _ body: RequestBody = RequestBody(buffer: ByteBuffer())
    ) async throws -> Answer {
        let head = HTTPRequest(
            method: method, scheme: "http", authority: "localhost", path: path, headerFields: headers)
        let context = Self.context(from: clientAddress)
        let response = try await responder.respond(to: Request(head: head, body: body), context: context)
        let collector = Collector()
        try await response.body.write(collector)
        return Answer(status: response.status.code, headers: response.headers, body: collector.body.withLock { $0 })
    }
}

private final class Collector: ResponseBodyWriter, Sendable {
    let body = Locked(ByteBuffer())

    func write(_ part: ByteBuffer) { body.withLock { _ = $0.writeImmutableBuffer(part) } }

    func finish(_ trailingHeaders: HTTPFields?) {}
}
