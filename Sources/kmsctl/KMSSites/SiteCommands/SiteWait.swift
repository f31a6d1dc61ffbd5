// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSRenewal
import KMSSupport

/// How a `site` command waits for other machines, and gets a certificate from the renewer.
package struct SiteWait {
    private let seconds: Int64
    /// Whether the command goes on without the web servers, and without the pause after failed orders.
    let isForced: Bool
    package var allowsDowngrade: Bool = false

    package init(seconds: Int64, isForced: Bool) {
        self.seconds = seconds
        self.isForced = isForced
    }

    /// The default outlasts the time after which a host without reports is taken to be gone.
    package static var defaultSeconds: Int64 { 1_500 }

    static var syncTime: String {
        "that takes up to 5 minutes, or 20 if a host is gone, and `kmsctl nginx sync` there does it now"
    }

    /// Polls until `pending` returns nil, and prints each new text. Returns the last one if the time is over.
    func until(_ pending: () throws -> String?) throws -> String? {
        let deadline: Deadline = Deadline(milliseconds: Int(min(seconds, 7 * 86_400)) * 1_000)
        var shown: String?
        var pause: Int = 250
        func poll() throws -> String? {
            do {
                return try pending()
            } catch let failure as CommandFailure where failure.code == .unreachable && shown != nil && !deadline.isOver
            {
                // kmsd may be restarting.
                return "for the KMS to respond again"
            }
        }
        while let text = try poll() {
            if deadline.isOver { return text }
            if text != shown { Output.note("waiting \(text)") }
            shown = text
            usleep(UInt32(min(pause, deadline.remaining) * 1_000))
            pause = min(pause + pause / 4, 5_000)
        }
        return nil
    }

    /// Waits as long as the web servers need for a sync. Returns a text if the time is over before that.
    func forNextSync(seconds: Int64) throws -> String? {
        let end: Int64 = Timestamp.now.seconds + seconds
        return try until {
            let isOver: Bool = seconds == 0 || Timestamp.now.seconds > end
            return isOver ? nil : "\(Output.duration(seconds: seconds)) for the web servers' next sync"
        }
    }

    /// Returns once the site has a certificate for all its names that satisfies `isDone`.
    ///
    /// - Parameter ordersIfDue: whether a renewer on this machine checks the site in any case.
    func certificate(
        of site: StoredSite, _ fleet: FleetAccess, ordersIfDue: Bool = false,
        isDone: (CertificateChain) -> Bool
    ) throws -> CertificateChain {
        var chain: CertificateChain = try fleet.chain(of: site)
        guard let renewer = fleet.localRenewer(of: site) else {
            if !isDone(chain) { fleet.syncThisMachine(for: site) }
            let host: String = fleet.renewer(of: site)?.host ?? "the renewer's machine"
            if allowsDowngrade || isForced {
                Output.note("warning: --force and --allow-downgrade apply to an order only on the renewer, \(host)")
            }
            if ordersIfDue, isDone(chain) {
                Output.note("the renewer on \(host) applies the change within five minutes")
            }
            let late: String? = try until {
                chain = try fleet.chain(of: site)
                if isDone(chain) { return nil }
                let problem: String? = try fleet.kms().fleet(ofGroup: site.groupID)?.sites.first { $0.key == site.key }?
                    .problem
                return "for the renewer on \(host), which runs every five minutes" + (problem.map { " (\($0))" } ?? "")
            }
            if let late {
                throw timeout(
                    late,
                    remedy: "To order now, run `kmsctl renewer run` there. If that is this machine, add its --state.")
            }
            return chain
        }
        guard !isDone(chain) || ordersIfDue else { return chain }
        if !isForced, chain.notes.site?.usesHTTPChallenge == true {
            fleet.syncThisMachine(for: site)
            let late: String? = try forChallenges(of: chain, renewer)
            if let late { throw timeout(late, remedy: "To order without these servers, add --force.") }
        }
        var options: Renewal.Options = Renewal.Options()
        options.allowsDowngrade = allowsDowngrade
        options.names = chain.siteNames.map { .init(text: $0) }
        // After a rollback, a key that has had a certificate is not due.
        let isImmediate = isForced || chain.notes.isRestored == true || chain.notes.site?.issuer != nil
        options.isForced = try isImmediate && !isDone(fleet.chain(of: site))
        options.newKey = try fleet.kms().pendingSuccessor(ofKey: site.key, chain)
        defer { try? RenewerRun.reportRecords(of: renewer) }
        let renewal = try Renewal(renewer.job(forKey: site.key, fleet.chain(of: site)), options)
        _ = try renewal.run()
        try fleet.kms().forgetResponses()
        // The renewer has its own session. The administrator's can be at a standby that lacks the new chain.
        guard let stored = renewal.current, isDone(stored) else {
            throw CommandFailure(
                .temporary, "another command has changed \(site.title) meanwhile", remedy: "Run this command again.")
        }
        return stored
    }

    private func forChallenges(of chain: CertificateChain, _ renewer: Renewer) throws -> String? {
        guard try renewer.servers().hasReports else {
            return try renewer.needsSync(for: chain.siteNames, after: chain)
                ? forNextSync(seconds: renewer.syncWait) : nil
        }
        return try until {
            let group: GroupServers = try renewer.servers()
            let servers: [String] = group.unready(
                for: chain.siteNames, after: chain, thumbprint: renewer.settings.account)
            guard !servers.isEmpty else { return nil }
            if group.awaitsFirstAdoption {
                return
                    "for `kmsctl nginx adopt` on \(Output.firstFew(servers)), to answer the CA's challenges; at most \(Output.duration(seconds: seconds))"
            }
            let obstacle = group.problem(ofAny: servers).map { "\($0). Fix that, and run `kmsctl nginx sync` there" }
            return "for \(Output.firstFew(servers)) to answer the CA's challenges; \(obstacle ?? Self.syncTime)"
        }
    }

    private func timeout(_ what: String, remedy: String) -> CommandFailure {
        CommandFailure(
            .temporary, "no certificate was stored yet: timed out waiting \(what)",
            remedy: "The renewer finishes this later, and so does a repeat of this command. \(remedy)")
    }
}
