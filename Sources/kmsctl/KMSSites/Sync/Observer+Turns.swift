// SPDX-License-Identifier: Apache-2.0
import KMSNginx

extension Observer {
    /// Each costs a signature.
    private static var routineChecks: Int { 16 }

    /// Checks in full the sites that seem to be in trouble, and those whose turn it is. After a new failed handshake, all are.
    func checkInTurn(_ sites: [Site]) -> [(status: SiteStatus, depth: Depth)] {
        var results = sites.map { (status: status(of: $0, .quick), depth: Depth.quick) }
        let candidates = sites.indices.filter { index in
            // Handshakes would only wait for the same outage.
            if case .unavailable = results[index].status.observation.kms { false } else { sites[index].usesKMS }
        }
        let turns = UInt(max(0, candidates.count - 1) / Self.routineChecks + 1)
        let byUrgency = Dictionary(grouping: candidates.enumerated()) { position, index in
            UInt(position) % turns == (record.turn ?? 0) % turns || results[index].status.isUrgent
        }
        for group in [byUrgency[true], byUrgency[false]] {
            for (_, index) in group ?? [] { results[index] = (status(of: sites[index], .full), .full) }
            guard results.contains(where: \.status.hasNewFailedHandshake) else { break }
        }
        return results
    }
}

extension SiteStatus {
    fileprivate var isUrgent: Bool {
        // KMS_NGINX_POLL_SECONDS is the interval for each site.
        if case .container = site.origin, observation.keys == nil { true } else { isSuspect }
    }

    fileprivate var hasNewFailedHandshake: Bool {
        if case .handshakeFailed = observation.served { !observation.attempts.hasDeploymentFailed } else { false }
    }
}
