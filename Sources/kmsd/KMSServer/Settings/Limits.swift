/// How much of everything one kmsd serves. The values here are the defaults.
package struct Limits: Sendable {
    /// Of a request body.
    package var bodyBytes = 1_048_576
    /// Of all bodies that are in memory, but for short ones.
    package var allBodiesBytes = 134_217_728
    package var headerFieldBytes = 16_384
    /// Of all header fields of a request.
    package var headerBytes = 32_768
    package var headerCount = 100
    /// Answered at the same time; a further one is refused. The default admits 256 servers with 16 workers each.
    package var requests = 4_096
    /// Open at the same time; a further one takes the place of the one that has waited longest, if any waits.
    package var connections = 16_384
    /// As many as in all: behind a proxy, all clients have one address.
    package var connectionsPerAddress = 16_384
    /// From the connection to the end of the TLS handshake.
    package var handshakeSeconds = 30
    /// From the connection to the head of the first request.
    package var headSeconds = 30
    /// From the head of a request to its end.
    package var bodySeconds = 60
    /// For a client to take some of an answer that waits.
    package var answerSeconds = 60
    /// From an answer to the head of the next request.
    package var idleSeconds = 300
    /// From SIGTERM to the end, at the latest.
    package var stopSeconds = 10
    package var login = LoginRules()

    /// Each connection may belong to a worker with its own session, and all workers to one app.
    var sessionsPerOwner: Int { max(connections, 1_000) }

    /// Of each queue for slow operations. Every batch fits into an empty one.
    var waitingOperations: Int { max(requests, BatchController.limit) }

    package init() {}
}

/// When the guessing of passwords and API keys is slowed down.
package struct LoginRules: Sendable {
    /// Failures in a row that cost nothing.
    package var failures = 5
    /// Seconds.
    package var longestWait = 60
    /// Users and apps with addresses that are remembered.
    package var entries = 10_000

    package init() {}
}
