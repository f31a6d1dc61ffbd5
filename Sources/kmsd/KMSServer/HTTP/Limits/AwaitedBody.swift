internal import Hummingbird
internal import KMSStore
internal import NIOCore

/// A long body, for which the client is asked when somebody begins to read it.
struct AwaitedBody: AsyncSequence, Sendable {
    let parts: RequestBody
    /// Called once. What it throws comes in the place of the body.
    let begin: @Sendable () throws(KMSError) -> Void

    func makeAsyncIterator() -> AsyncIterator { AsyncIterator(parts: parts.makeAsyncIterator(), begin: begin) }

    struct AsyncIterator: AsyncIteratorProtocol {
        var parts: RequestBody.AsyncIterator
        var begin: (@Sendable () throws(KMSError) -> Void)?

        mutating func next() async throws -> ByteBuffer? {
            try begin.take()?()
            return try await parts.next()
        }
    }
}
