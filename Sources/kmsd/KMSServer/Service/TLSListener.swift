internal import HummingbirdCore
internal import KMSStore
internal import KMSSupport
internal import Logging
internal import NIOCore
internal import NIOSSL
internal import NIOTLS

/// The TLS identity in use. A new one serves the connections that come after it; those that are open keep theirs.
final class TLSIdentity: Sendable {
    private struct Contexts: Sendable {
        /// As the configuration says about certificates of clients.
        let asking: NIOSSLContext
        /// For people: a browser that has a certificate would ask them which one to show.
        let silent: NIOSSLContext

        init(_ configuration: TLSConfiguration) throws {
            asking = try NIOSSLContext(configuration: configuration)
            var configuration = configuration
            configuration.certificateVerification = .none
            silent = try NIOSSLContext(configuration: configuration)
        }
    }

    private let current: Locked<Contexts>

    init(_ configuration: TLSConfiguration) throws { current = Locked(try Contexts(configuration)) }

    func context(askingClients: Bool) -> NIOSSLContext {
        current.withLock { askingClients ? $0.asking : $0.silent }
    }

    func replace(by configuration: TLSConfiguration) throws {
        let contexts = try Contexts(configuration)
        current.withLock { $0 = contexts }
    }
}

/// Connections with TLS around others.
struct TLSListener<Base: ServerChildChannel>: ServerChildChannel {
    let base: Base
    let identity: TLSIdentity
    /// For a certificate.
    let asksClients: Bool
    let handshakeLimit: TimeAmount
    let metrics: Metrics

    func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<Base.Value> {
        channel.eventLoop.makeCompletedFuture {
            // A connection keeps as many buffers as it reads in one turn, each of the size of its largest read. Who may
            // send a long body gets larger ones (`BodyLimit`).
            try channel.syncOptions?.setOption(.maxMessagesPerRead, value: 1)
            try channel.syncOptions?.setOption(
                .recvAllocator, value: AdaptiveRecvByteBufferAllocator(minimum: 64, initial: 2_048, maximum: 4_096))
            // Which app a certificate belongs to is found out at its login. One that belongs to none is no reason to
            // refuse the connection: other credentials do not need it.
            try channel.pipeline.syncOperations.addHandlers([
                NIOSSLServerHandler(
                    context: identity.context(askingClients: asksClients),
                    customVerificationCallback: { _, promise in promise.succeed(.certificateVerified) },
                    configuration: .init()),
                HandshakeTimer(limit: handshakeLimit, metrics: metrics),
            ])
        }.flatMap {
            base.setup(channel: channel, logger: logger)
        }
    }

    func handle(value: Base.Value, logger: Logger) async { await base.handle(value: value, logger: logger) }
}

/// Ends connections whose client says nothing, or half of what TLS wants to hear.
///
/// Not `Sendable`: it lives on its connection's event loop.
private final class HandshakeTimer: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private let limit: TimeAmount
    private let metrics: Metrics
    private var timeout: Scheduled<Void>?

    init(limit: TimeAmount, metrics: Metrics) {
        self.limit = limit
        self.metrics = metrics
    }

    func handlerAdded(context: ChannelHandlerContext) {
        let channel = context.channel
        let metrics = metrics
        timeout = context.eventLoop.scheduleTask(in: limit) {
            metrics.handshakesTimedOut.add()
            channel.close(promise: nil)
        }
    }

    func handlerRemoved(context: ChannelHandlerContext) { timeout?.cancel() }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .handshakeCompleted? = event as? TLSUserEvent {
            timeout?.cancel()
            context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
        }
        context.fireUserInboundEventTriggered(event)
    }

    func channelInactive(context: ChannelHandlerContext) {
        timeout?.cancel()
        context.fireChannelInactive()
    }
}

@available(*, unavailable)
extension HandshakeTimer: Sendable {}
