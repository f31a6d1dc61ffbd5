// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSFleet
import KMSHealth
import KMSServing
import KMSSupport

extension ServiceChange {
    /// - Parameter name: nil for all of the program's sites.
    package func remove(program given: String, site name: String?, isForced: Bool) throws -> [String] {
        let program = ServiceRequest(program: given).program
        guard ServiceScope.isValid(service: program) else { throw Self.noService(given) }
        let own = machine.installations.filter { $0.server.label == program }
        let state = try ProgramState.load(program, beside: root)
        let lost = name == nil ? try Programs.read(program, below: root, expecting: state.sites).lost.map(\.file) : []
        let chosen = try own.named(name.map { [$0] } ?? [], what: "site of \(program)")
        guard !chosen.isEmpty || !lost.isEmpty || !state.endings.isEmpty else {
            throw machine.unreadable.first { $0.name.label == program }?.cause ?? Self.noService(given)
        }
        let services = chosen.compactMap(\.service)
        let paths = lost.flatMap { [$0, $0.withoutExtension + ".key"] } + services.map(\.file)
        let search = Programs.users(of: services, and: paths, below: machine.searchRoot, instance: machine.instance)
        let users = paths.flatMap(search.users).unique
        guard users.isEmpty || isForced else {
            throw CommandFailure(
                .refused, "\(FileUsers.clause(users)) the service's files; nothing was changed",
                remedy:
                    "Give \(program) another key and certificate, and restart it. If it does not use them, add --force."
            )
        }
        let titles = Set(chosen.map(\.title))
        let remaining = try delete(services, lost: lost, of: program, isForced: isForced) {
            machine.withdraw { $0.service == program && (name == nil || titles.contains($0.name)) }
        }
        if !remaining.isEmpty { try replaceCredential(of: remaining) }
        if !machine.isInGroup {
            if machine.isDefault, SyncTimer.isEnabled() { try SyncTimer.disable() }
            Output.note("this machine no longer reports. As the administrator, run `kmsctl server remove` for it")
        }
        let removed = services.map(\.host) + lost.map(\.fileName.withoutExtension)
        return removed.isEmpty ? ["any site"] : removed
    }

    private static func noService(_ name: String) -> CommandFailure {
        CommandFailure(.notFound, "there is no service \"\(name)\"", remedy: "See `kmsctl service list`.")
    }

    /// Returns the program's remaining sites.
    ///
    /// - Parameter withdraw: runs once nothing can refuse the removal.
    func delete(
        _ services: [Service], lost: [String] = [], of program: String, isForced: Bool, withdraw: () -> Void = {}
    )
        throws -> [InstalledSite]
    {
        var state = try ProgramState.load(program, beside: root)
        let files = services.map(\.file) + lost
        let stems = files.map(\.fileName.withoutExtension)
        let known = try Programs.read(program, below: root, expecting: state.sites)
        let isLast = Set(known.services.map(\.file) + known.lost.map(\.file)).isSubset(of: files)
        if !state.sites.isDisjoint(with: stems) { state.retireDerived() }
        if isLast { try endCredentials(&state, of: program, isForced: isForced) }
        withdraw()
        // The states go first, because they would take a missing record for a loss.
        state.sites.subtract(stems)
        if isLast { state = ProgramState(endings: state.endings) }
        try state.save(program, beside: root)
        machine.state.forget(files: files)
        try machine.state.save()
        for file in files { try ServiceFiles.delete(file, links: services.flatMap(\.links)) }
        if isLast { try ProgramFiles.delete("\(root)/\(program)", of: services.first) }
        machine.reread()
        try machine.forgetSites(besides: machine.isInGroup ? machine.installations.filter(\.usesKMS) : [])
        return machine.installations.filter { $0.server.label == program }
    }

    private func endCredentials(_ state: inout ProgramState, of program: String, isForced: Bool) throws {
        if state.credentials.values.contains(where: { $0.source == .own }) {
            Output.note("revoke the credential of \(program) in the KMS")
        }
        if state.credentials.values.contains(where: { $0.source.isShared && $0.content != nil }) {
            Output.note("\(program) has had this server's credential. If you no longer trust it, replace that")
        }
        do {
            try ProgramCredentials.end(&state, Observer(machine))
        } catch let failure as CommandFailure where failure.code != .unauthenticated {
            let cause = "the credential of \(program) could not be ended: \(failure.message)"
            guard isForced else {
                throw CommandFailure(
                    failure.code, cause + "; nothing was changed",
                    remedy: "Repeat the command when the KMS is back. To remove its files now, add --force.")
            }
            Output.note("warning: \(cause). Repeat this command when the KMS is back")
        } catch is CommandFailure {
            // It has ended with the server's.
            state.endings = []
        }
    }

    /// The program must have a credential for its remaining sites before the earlier one ends.
    private func replaceCredential(of remaining: [InstalledSite]) throws {
        let sync = SiteSync(machine, options: .deployment)
        _ = try sync.run(remaining)
        guard var failure = sync.failure else { return }
        failure.message = "the site was removed, but the program's credential still has its key: " + failure.message
        throw failure
    }

    // MARK: Pauses

    /// Returns the addresses that may be stopped. If none is stopped yet, those are all.
    package func pause(program given: String, _ isPaused: Bool) throws -> [String] {
        let program = ServiceRequest(program: given).program
        guard let server = machine.servers.first(where: { $0.name.label == program }) as? ProgramServer else {
            throw machine.unreadable.first { $0.name.label == program }?.cause ?? Self.noService(given)
        }
        // A service of release 0.6.0 has no state before its first sync.
        guard !server.state.sites.isEmpty else {
            throw CommandFailure(
                .input, "\(program) has had no sync yet", remedy: "Run `\(machine.syncCommand)` first.")
        }
        guard !server.services.allSatisfy(\.isClient) else {
            throw CommandFailure(.input, "\(program) is a client, which need not run", remedy: "It needs no pause.")
        }
        let addresses = server.services.flatMap(\.listeners).map(\.probe.address).unique
        let stopped = addresses.filter { server.programs.sockets.at($0).isEmpty }
        let chosen = stopped.isEmpty ? addresses : stopped
        server.state.paused = [:]
        server.state.pausedRun = server.services.first.flatMap(server.currentRun)
        server.state.pauseStart = nil
        for address in chosen where isPaused { server.state.paused[address.text] = !stopped.isEmpty }
        try server.saveState()
        return server.state.paused.keys.sorted()
    }
}
