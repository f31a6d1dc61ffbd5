internal import HTTPTypes
internal import Hummingbird
internal import NIOCore
internal import NIOHTTPTypes

/// Decides whose bodies come in.
///
/// A short body comes as it likes. A longer one stays at the client until somebody reads it (`AwaitedBody`), for before
/// that it is not known who sends it. An answer that begins before such a body is complete is the connection's last.
///
/// Not `Sendable`: it lives on its connection's event loop.
final class BodyLimit: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart
    typealias InboundOut = HTTPRequestPart
    typealias OutboundIn = HTTPResponsePart
    typealias OutboundOut = HTTPResponsePart

    /// Event that asks for the body that is held back.
    struct Wanted: Sendable {}

    /// The latest request has a long body, of which something is not here.
    private var isLongUnderWay = false
    private var isHeldBack = false
    /// Without one nobody reads a long body (`RequestGate`).
    private var hasCredential = false
    /// What came behind the head of a request whose body is held back.
    private var later = CircularBuffer<HTTPRequestPart>()
    private var isReadWanted = false
    /// Requests whose answers are not complete.
    private var open = 0
    /// Since the beginning of the last answer.
    private var farewell: Farewell?

    // MARK: What comes in

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let part = unwrapInboundIn(data)
        guard isHeldBack else { return take(part, context) }
        guard case .body(let bytes) = part else { return later.append(part) }
        guard hasCredential else { return }
        // A copy: TLS would make itself another, larger buffer while somebody has its own.
        later.append(.body(context.channel.allocator.buffer(buffer: bytes)))
    }

    private func take(_ part: HTTPRequestPart, _ context: ChannelHandlerContext) {
        switch part {
        case .head(let head):
            open += 1
            isLongUnderWay = head.hasLongBody
            isHeldBack = isLongUnderWay
            hasCredential = head.headerFields[.authorization] != nil
        case .body: break
        case .end: isLongUnderWay = false
        }
        context.fireChannelRead(wrapInboundOut(part))
    }

    func read(context: ChannelHandlerContext) { if isHeldBack { isReadWanted = true } else { context.read() } }

    func triggerUserOutboundEvent(context: ChannelHandlerContext, event: Any, promise: EventLoopPromise<Void>?) {
        guard event is Wanted else { return context.triggerUserOutboundEvent(event, promise: promise) }
        isHeldBack = false
        try? context.channel.syncOptions?.setOption(
            .recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 16_384))
        while !isHeldBack, let part = later.popFirst() { take(part, context) }
        context.fireChannelReadComplete()
        if isReadWanted, !isHeldBack {
            isReadWanted = false
            context.read()
        }
        promise?.succeed()
    }

    // MARK: What goes out

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        switch unwrapOutboundIn(data) {
        // Without a request it is an answer to what is none, and anything may follow that.
        case .head(var head) where head.status.kind != .informational && (open == 0 || open == 1 && isLongUnderWay):
            head.headerFields[.connection] = "close"
            let farewell = Farewell()
            self.farewell = farewell
            later.removeAll()
            try? context.pipeline.syncOperations.addHandler(farewell, position: .first)
            context.write(wrapOutboundOut(.head(head)), promise: promise)
        case .end:
            open -= 1
            guard let farewell else { return context.write(data, promise: promise) }
            let written = promise ?? context.eventLoop.makePromise()
            let channel = context.channel
            written.futureResult.assumeIsolated().whenSuccess { farewell.begin(on: channel) }
            context.write(data, promise: written)
        default: context.write(data, promise: promise)
        }
    }
}

@available(*, unavailable)
extension BodyLimit: Sendable {}
