import CommandSupport
import KMSAdmin
import KMSChains
import KMSSupport

/// One look at all hosts.
final class AgentPass {
    private let options: AgentOptions
    private let source: any EntrySource
    private let store: any EntryStore
    private let rules: CertificateRules
    private let stop: StopSignal
    /// Events that become true with the store's `commit`.
    private var pending: [AgentEvent] = []

    /// In order.
    private(set) var events: [AgentEvent] = []
    private(set) var failures: [CommandFailure] = []
    /// Seconds until the next look, as certificates demand it.
    private(set) var due: Int?
    /// The shortest time that a certificate in use still has; nil: none is in use, or all have ended.
    private(set) var shortestRemaining: Int?
    /// Not only single hosts have failed: KMS or NGINX is away, or the list of hosts cannot be read.
    private(set) var isCutShort = false

    init(
        _ options: AgentOptions, _ source: any EntrySource, _ store: any EntryStore, _ rules: CertificateRules,
        _ stop: StopSignal
    ) {
        self.options = options
        self.source = source
        self.store = store
        self.rules = rules
        self.stop = stop
    }

    /// - Parameter ours: the hosts whose entry this run has loaded or found in order, also after this pass. Those that
    ///   are no longer listed are removed.
    func run(_ credential: inout AgentCredential, _ ours: inout Set<String>) {
        var isOpen = false
        do {
            let hosts = try source.hosts()
            try store.open()
            isOpen = true
            let client = try credential.connect(options.connection)
            defer { client.close() }
            for host in hosts where !stop.isRequested {
                guard visit(host, client) else { break }
            }
            for host in ours.subtracting(hosts).sorted() { remove(host, because: "it is no longer in the list") }
        } catch {
            fail(nil, CommandFailure(error))
        }
        commit()
        for event in events {
            guard let host = event.host else { continue }
            switch event.event {
            case .loaded, .unchanged, .expiring:
                ours.insert(host)
                source.confirm(host)
            case .removed: ours.remove(host)
            default: break
            }
        }
        if isOpen, !options.dryRun { refresh(ours.subtracting(pending.compactMap(\.host))) }
    }

    /// Keeps the entries that this pass did not write from expiring, also during an outage of the KMS.
    private func refresh(_ hosts: Set<String>) {
        for host in hosts.sorted() where !stop.isRequested {
            do {
                try store.refresh(host)
            } catch {
                let failure = CommandFailure(error)
                // A host has one event, and the first failure is the cause.
                if !events.contains(where: { $0.event == .failed && ($0.host ?? host) == host }) {
                    events.removeAll { $0.host == host }
                    fail(host, failure)
                }
                if failure.code == .unreachable { return }
            }
        }
    }

    /// - Returns: false: no other host will do better.
    private func visit(_ host: String, _ client: any KeyManager) -> Bool {
        do {
            let held = try store.held(host).flatMap { HeldEntry($0, rules: rules) }
            if let held { note(held.certificate) }
            do {
                try load(host, held, try source.plan(host, held: held, client))
            } catch let failure as CommandFailure where failure.isAbsence && options.watch {
                try miss(host, failure)
            }
            return true
        } catch {
            let failure = CommandFailure(error)
            fail(host, failure)
            return failure.code != .unreachable
        }
    }

    /// An object of the host cannot be had.
    private func miss(_ host: String, _ failure: CommandFailure) throws {
        // Also an entry that cannot be used any more.
        guard try store.held(host) != nil else {
            // Where there is none, there is nothing to try again soon.
            events.append(AgentEvent(failure, host, store.name))
            return
        }
        guard failure.cause == .withdrawn else { throw failure }
        remove(host, because: failure.message)
    }

    private func load(_ host: String, _ held: HeldEntry?, _ plan: EntryPlan) throws {
        switch plan {
        case .keep:
            guard let certificate = held?.certificate else { return }
            events.append(AgentEvent(certificate.isNearEnd ? .expiring : .unchanged, host, store.name, certificate))
            schedule(certificate)
        case .replace where options.dryRun:
            events.append(AgentEvent(.wouldLoad, host, store.name))
        case .replace(let make):
            let entry = try make()
            guard !stop.isRequested else { throw CommandFailure(.temporary, "interrupted before it was loaded") }
            try store.put(entry)
            var event = AgentEvent(.loaded, host, store.name, entry.certificate)
            event.message = entry.advice
            pending.append(event)
            note(entry.certificate)
            schedule(entry.certificate)
        }
    }

    private func remove(_ host: String, because reason: String) {
        var event = AgentEvent(.removed, host, store.name)
        event.message = reason
        do {
            try store.remove(host)
            pending.append(event)
        } catch {
            fail(host, CommandFailure(error))
        }
    }

    /// What fails stays as it was, and the next pass comes back to it.
    private func commit() {
        do {
            if !options.dryRun { try store.commit() }
            events += pending
        } catch {
            let failure = CommandFailure(error)
            for event in pending { fail(event.host, failure) }
        }
    }

    private func fail(_ host: String?, _ failure: CommandFailure) {
        failures.append(failure)
        if host == nil || failure.code == .unreachable { isCutShort = true }
        events.append(AgentEvent(failure, host, store.name))
    }

    private func schedule(_ certificate: ServerCertificate) {
        if let seconds = source.due(certificate) { due = min(due ?? seconds, seconds) }
    }

    /// One that has ended is no reason to hurry any more.
    private func note(_ certificate: ServerCertificate) {
        guard certificate.remaining > 0 else { return }
        shortestRemaining = min(shortestRemaining ?? .max, certificate.remaining)
    }
}
