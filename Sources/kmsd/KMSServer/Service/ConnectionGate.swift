internal import KMSSupport
internal import Logging
internal import NIOCore

/// On the listening socket: lets connections in as far as there is place, and pauses when none can be accepted. It says why
/// once a minute, because that goes on until connections end.
final class ConnectionGate: ChannelInboundHandler, Sendable {
    typealias InboundIn = Channel

    /// nil admits every connection, as the metrics listener must when the API is full.
    private let connections: Connections?
    private let logger: Logger
    private let last = Locked<NIODeadline?>(nil)

    init(connections: Connections?, logger: Logger) {
        self.connections = connections
        self.logger = logger
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let channel = unwrapInboundIn(data)
        if connections?.admit(channel) ?? true {
            context.fireChannelRead(data)
        } else {
            channel.close(promise: nil)
            if isDue {
                logger.warning(
                    "refusing connections: limits.connections or a related limit is reached; no connection is idle")
            }
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if isDue {
            logger.warning(
                "cannot accept connections; is the open file limit (LimitNOFILE, ulimit -n) reached?",
                metadata: ["reason": "\(error)"])
        }
        // NIO's own backoff needs a successful accept to take effect, so the event loop would spin.
        let listener: any Channel = context.channel
        _ = listener.setOption(.autoRead, value: false)
        context.eventLoop.scheduleTask(in: .milliseconds(100)) { _ = listener.setOption(.autoRead, value: true) }
        context.fireErrorCaught(error)
    }

    private var isDue: Bool {
        last.withLock { last in
            let now = NIODeadline.now()
            if let last, now - last < .minutes(1) { return false }
            last = now
            return true
        }
    }
}
