import CommandSupport
import FortanixAPI
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSModel

/// `kmsctl audit --follow`: prints every new entry once, over restarts of the KMS and new sessions.
struct AuditFollower {
    /// Between two requests, in seconds.
    private static let pause: UInt32 = 1

    let options: ConnectionOptions
    let filter: AuditFilter
    /// Of entries that are there already; nil: all.
    let limit: Int?

    /// SIGINT is how following ends, so it is no failure. Every line is written at once; nothing is left to do.
    static func endQuietlyWhenInterrupted() { signal(SIGINT) { _ in _exit(0) } }

    /// - Returns: never without an error: what the KMS refuses for good, or output that cannot be written.
    func run(_ first: AdminClient, _ names: AuditNames) throws {
        var client = first
        var last: String?
        try AuditPages(client: client, filter: filter).forEach(newest: limit) { hit in
            names.complete(for: hit, client)
            try show(hit, names)
            last = hit.id
        }
        var trouble: CommandFailure.Code?
        var lastPoll: Timestamp = .now
        var knownRenewals = client.renewedSessions
        while true {
            sleep(Self.pause)
            do {
                let start: Timestamp = .now
                let pages = AuditPages(client: client, filter: filter)
                var (hits, newest) = try pages.newer(than: last, isSameLog: trouble == nil)
                // A restart between two polls shows only in the session. After a restore, the log is shorter.
                let hasRestarted = client.renewedSessions != knownRenewals
                knownRenewals = client.renewedSessions
                if hasRestarted { (hits, newest) = try pages.newer(than: last, isSameLog: false) }
                for hit in hits {
                    names.complete(for: hit, client)
                    try show(hit, names)
                }
                last = newest
                noteArchiving(since: lastPoll, client)
                lastPoll = start
                if trouble != nil || hasRestarted { Output.note("following again") }
                trouble = nil
            } catch let failure as CommandFailure where failure.code.mayPass {
                // An app has logged in again by itself, so its API key is no longer accepted.
                if case .app = client.identity, failure.code == .unauthenticated { throw failure }
                if trouble != failure.code { Output.note("\(failure.message); trying again") }
                trouble = failure.code
                // Only `kmsctl login` can give a user a new session.
                if failure.code == .unauthenticated { client = (try? AdminClient.connect(options)) ?? client }
            }
        }
    }

    /// kmsd archives its oldest entries, so only a follower that has fallen behind can miss some.
    private func noteArchiving(since lastPoll: Timestamp, _ client: AdminClient) {
        let isBehind: Bool = Timestamp.now.seconds - lastPoll.seconds > 2 * Int64(Self.pause)
        guard isBehind, let archived = try? AuditPages.reach(client).archivedBefore, archived >= lastPoll else {
            return
        }
        Output.note("routine entries before \(archived.rfc3339) were archived meanwhile, and may be missing here")
    }

    private func show(_ hit: AuditHit, _ names: AuditNames) throws {
        let view = AuditView(hit, names: names)
        if options.json {
            try Output.line(view)
        } else {
            Output.print(view.line)
        }
        try Output.check()
    }
}

extension CommandFailure.Code {
    /// Whether waiting may help.
    fileprivate var mayPass: Bool { self == .unreachable || self == .unauthenticated }
}
