// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet
import KMSSupport

/// Gives a server that seems to be down some seconds, so that a restart or a boot raises no alarm.
///
/// All servers share the time, so a run does not wait for each.
final class RestartWait {
    private let seconds: Int
    private lazy var deadline: Deadline = Deadline(milliseconds: seconds * 1_000)
    /// The limit for a server that systemd is still starting.
    private lazy var startDeadline: Deadline = Deadline(milliseconds: 90_000)
    /// The servers that were given up, and those that had a second handshake.
    private var stopped: Set<ServerName> = []
    private var retried: Set<ServerName> = []

    /// How long it has paused, in nanoseconds.
    private(set) var total: UInt64 = 0

    init?(seconds: Int) {
        guard seconds > 0 else { return nil }
        self.seconds = seconds
    }

    /// Returns true after a pause if the server deserves another look.
    func waits(for server: any Server, after seen: Observation, _ turns: Turns) -> Bool {
        let outages: [FindingKind] = [.nginxStopped, .serviceStopped, .handshakeFails]
        let isKnown = outages.contains { $0.rawValue == seen.attempts.state }
        guard !isKnown, !seen.awaitsFirstStart, mayReturn(server, seen.served) else { return false }
        turns.waiting { Gate.pause(milliseconds: 250) }
        total += 250_000_000
        return true
    }

    private func mayReturn(_ server: any Server, _ served: Served) -> Bool {
        switch served {
        case .stopped: mayStart(server)
        case .handshakeFailed(_, let failure) where !failure.isConnected: mayStart(server)
        // A server that is stopping closes its connections.
        case .handshakeFailed(_, let failure): !failure.isUnresponsive && retried.insert(server.name).inserted
        default: false
        }
    }

    private func mayStart(_ server: any Server) -> Bool {
        guard deadline.isOver else { return true }
        if !stopped.contains(server.name), !startDeadline.isOver, server.unit.map(Systemd.isStarting) == true {
            return true
        }
        stopped.insert(server.name)
        return false
    }
}
