import ArgumentParser
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import OpenSSLCrypto

/// Runs a source's entries into a store, once or until SIGTERM.
package final class Agent {
    /// Longest time between two tries after a failure, in seconds.
    private static let longestBackoff = 60
    /// The same while the KMS or NGINX is away. Sites wait for them after a reboot.
    private static let longestAbsence = 10

    private let options: AgentOptions
    private let source: any EntrySource
    private let store: any EntryStore
    private let rules: CertificateRules
    private var credential: AgentCredential
    private let stop: StopSignal
    private var attempts = 0
    /// Those whose entry this run has loaded, or found as it should be; no other is ever removed.
    private var hosts: Set<String> = []
    /// What was last said of each host, and of all under an empty name, so that --watch says only what is new.
    private var said: [String: (kind: AgentEvent.Kind, message: String?)] = [:]
    private var wasCutShort = false

    init(
        _ options: AgentOptions, _ source: any EntrySource, _ store: any EntryStore, _ rules: CertificateRules,
        _ credential: AgentCredential
    ) {
        self.options = options
        self.source = source
        self.store = store
        self.rules = rules
        self.credential = credential
        stop = StopSignal(exitCode: options.watch ? 0 : CommandFailure.Code.temporary.exit.agent.status)
    }

    /// The same for every agent: makes source and store, runs, and ends with the exit code of the first failure.
    ///
    /// - Throws: `ExitCode`.
    package static func run(
        _ options: AgentOptions, zone: String?, _ credential: () throws -> AgentCredential = { AgentCredential() },
        source: (CertificateRules) -> any EntrySource
    ) throws {
        // Renewing does not depend on somebody who reads what is said of it.
        signal(SIGPIPE, SIG_IGN)
        let agent: Agent
        do {
            let rules = try CertificateRules(acceptsCommonName: options.acceptCommonName)
            agent = Agent(options, source(rules), try options.store(zone: zone), rules, try credential())
        } catch {
            let failure = CommandFailure(error)
            try AgentEvent(failure, nil, zone ?? options.output ?? "").show(asJSON: options.connection.json)
            _ = Output.takeLoss()
            throw ExitCode(failure.code.exit.agent.status)
        }
        let code = try options.watch && !options.dryRun ? agent.watch() : agent.once()
        if let code { throw ExitCode(code.exit.agent.status) }
    }

    private func once() throws -> CommandFailure.Code? {
        let pass = pass()
        for event in pass.events { try event.show(asJSON: options.connection.json) }
        if stop.isRequested, pass.failures.isEmpty {
            let failure = CommandFailure(.temporary, "interrupted; the remaining entries are unchanged")
            try AgentEvent(failure, nil, store.name).show(asJSON: options.connection.json)
            _ = Output.takeLoss()
            return failure.code
        }
        guard let loss = Output.takeLoss() else { return pass.failures.first?.code }
        Output.note(loss.message)
        return pass.failures.first?.code ?? .output
    }

    private func watch() throws -> CommandFailure.Code? {
        Output.dropWhatNobodyReads()
        while true {
            let pass = pass()
            let wait = pause(after: pass)
            try tellOfDropped()
            // When all work again, each host is worth a line, whatever was said before, and so is the next time.
            if wasCutShort, !pass.isCutShort { said = said.filter { !$0.key.isEmpty && $0.value.kind == .failed } }
            wasCutShort = pass.isCutShort
            for event in pass.events { try tell(event, wait) }
            goOnUnheard()
            guard stop.wait(seconds: wait) != .stop else { break }
        }
        try AgentEvent(.stopped, nil, store.name).show(asJSON: options.connection.json)
        goOnUnheard()
        return nil
    }

    /// NGINX needs its certificates also when the log is full or nobody reads it.
    private func goOnUnheard() {
        if let loss = Output.takeLoss() { Output.noteOnce("\(loss.message); the agent keeps running") }
    }

    /// A log that is read again says that it has a gap.
    private func tellOfDropped() throws {
        let count = Output.takeDropped()
        guard count > 0 else { return }
        var event = AgentEvent(.dropped, nil, store.name)
        event.message = "\(count) line\(count == 1 ? "" : "s") of this log"
        try event.show(asJSON: options.connection.json)
    }

    private func pass() -> AgentPass {
        let pass = AgentPass(options, source, store, rules, stop)
        pass.run(&credential, &hosts)
        return pass
    }

    /// Seconds. After failures 1, 2, 4 … 60, or up to 10 while somebody is away, shortened by up to a third, so that many
    /// agents do not come back in step; and never so long that a certificate ends meanwhile.
    private func pause(after pass: AgentPass) -> Int {
        let regular = min(options.interval, pass.due ?? options.interval)
        guard !pass.failures.isEmpty else {
            attempts = 0
            return max(1, regular)
        }
        let isAway = pass.failures.contains { $0.code == .unreachable }
        let step = min(isAway ? Self.longestAbsence : Self.longestBackoff, 1 << min(attempts, 6))
        attempts += 1
        let wait = step - Int.random(in: 0...step / 3)
        return max(1, min(wait, options.interval, (pass.shortestRemaining ?? .max) / 2))
    }

    /// A failure is told when it begins or changes, "unchanged" at the beginning and after a failure.
    private func tell(_ event: AgentEvent, _ wait: Int) throws {
        var event = event
        let last = said.updateValue((event.event, event.message), forKey: event.host ?? "")
        if event.event == .failed || event.event == .expiring, let last, last == (event.event, event.message) { return }
        if event.event == .unchanged, let last, last.kind != .failed { return }
        if event.event == .failed { event.retry_in = wait }
        try event.show(asJSON: options.connection.json)
    }
}
