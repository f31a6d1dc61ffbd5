internal import NIOCore
internal import NIOSSL

/// Ends a connection whose client may still be sending when it gets its last answer: reads and drops, for clients that
/// write all before they read, and hangs up when the client has had its time.
///
/// In front of TLS: what nobody wants is neither decrypted nor kept. Not `Sendable`: it lives on its connection's event
/// loop.
final class Farewell: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer

    /// Bytes that are read.
    private static var most: Int { 33_554_432 }
    /// From the end of the answer, for a client that sends no more and for one that goes on.
    private static var time: (silent: TimeAmount, longest: TimeAmount) { (.seconds(5), .seconds(30)) }

    private var count = 0
    private var lastRead = NIODeadline.now()
    private var end: Scheduled<Void>?

    func handlerAdded(context: ChannelHandlerContext) {
        // There may be many such connections, and each keeps a buffer of this size.
        try? context.channel.syncOptions?.setOption(
            .recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 2_048))
        context.read()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        count += unwrapInboundIn(data).readableBytes
        lastRead = .now()
        if count > Farewell.most { context.close(promise: nil) }
    }

    func channelReadComplete(context: ChannelHandlerContext) { context.read() }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        // Of TLS, too, which would wait for the client's last words.
        if case .inputClosed? = event as? ChannelEvent { return context.close(promise: nil) }
        context.fireUserInboundEventTriggered(event)
    }

    /// The answer has left.
    func begin(on channel: any Channel) {
        lastRead = .now()
        wait(until: lastRead + Farewell.time.longest, channel)
        let closed = channel.eventLoop.makePromise(of: Void.self)
        closed.futureResult.assumeIsolated().whenSuccess {
            // Its buffers are most of what a connection costs.
            let pipeline = channel.pipeline.syncOperations
            guard let tls = try? pipeline.handler(type: NIOSSLServerHandler.self) else { return }
            pipeline.removeHandler(tls, promise: nil)
        }
        channel.close(mode: .output, promise: closed)
    }

    private func wait(until latest: NIODeadline, _ channel: any Channel) {
        let bound = NIOLoopBound(self, eventLoop: channel.eventLoop)
        end = channel.eventLoop.scheduleTask(deadline: min(lastRead + Farewell.time.silent, latest)) {
            let farewell = bound.value
            let isOver = min(farewell.lastRead + Farewell.time.silent, latest) <= .now()
            if isOver { channel.close(promise: nil) } else { farewell.wait(until: latest, channel) }
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        end?.cancel()
        context.fireChannelInactive()
    }
}

@available(*, unavailable)
extension Farewell: Sendable {}
