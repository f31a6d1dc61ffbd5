// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSSupport
import OpenSSLCrypto

extension Observer {
    /// Checks as many sites in full as the time allows, and first those that were or seem to be in trouble.
    ///
    /// - Returns: all statuses in their order, and how many had only the quick check.
    package func check(_ sites: [InstalledSite], milliseconds: Int?) -> (statuses: [SiteStatus], quickOnly: Int) {
        guard let milliseconds else { return (sites.map { status(of: $0, .full) }, 0) }
        var statuses = sites.map { status(of: $0, .quick) }
        // The wait for one server must not cost the others their handshakes.
        func workTime() -> UInt64 { Deadline.now &- (restartWait?.total ?? 0) }
        let end = workTime() + UInt64(max(0, milliseconds)) * 1_000_000
        let candidates = sites.indices.filter { sites[$0].usesKMS && !lacksEveryKMS(statuses[$0]) }
        let bySuspicion = Dictionary(grouping: candidates) { statuses[$0].isSuspect }
        var remaining = ((bySuspicion[true] ?? []) + (bySuspicion[false] ?? []))[...]
        var count = 0
        // A small server gets the same result on a slow machine, unless its handshakes hang.
        var hasFailure = false
        var mayOverlap = true
        while !remaining.isEmpty, workTime() < end || (count < Self.minFullChecks && !hasFailure) {
            // The first handshake is alone, because a frozen server would let all of them wait.
            let batch = remaining.prefix(count > 0 && mayOverlap ? Self.concurrentHandshakes : 1)
            remaining.removeFirst(batch.count)
            var handshakes: [TLSProbe: Certificate] = [:]
            let first = batch.first.map { sites[$0] }
            for index in batch where batch.count > 1 && sites[index].server == first?.server {
                let seen = statuses[index].observation
                if let probe = seen.target { handshakes[probe] = seen.installed?.leaf }
            }
            func checkBatch() {
                for index in batch {
                    statuses[index] = status(of: sites[index], .full)
                    if case .handshakeFailed = statuses[index].observation.served { hasFailure = true }
                }
            }
            var isComplete = true
            if let first, let control = machine.server(of: first)?.target(of: first).control {
                isComplete = control.prefetching(handshakes, checkBatch)
            }
            count += batch.count
            if !isComplete || hasFailure { mayOverlap = false }
        }
        return (statuses, remaining.count)
    }

    private static var minFullChecks: Int { 16 }
    private static var concurrentHandshakes: Int { 15 }

    /// A handshake would then only wait for its deadline.
    private func lacksEveryKMS(_ status: SiteStatus) -> Bool {
        guard case .unavailable(let failure) = status.observation.kms, failure.code == .unreachable,
            let slot = slot(of: status.site)
        else { return false }
        return slot.access != nil && slot.fallback == nil
    }

    /// Each costs a signature.
    private static var routineChecks: Int { 16 }

    /// Checks in full the sites that seem to be in trouble, and those whose turn it is. After a new failed handshake, all are.
    func checkInTurn(_ sites: [InstalledSite]) -> [(status: SiteStatus, depth: Depth)] {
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
