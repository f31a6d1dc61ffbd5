// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSServing
import KMSSupport

/// The end of a sync: the owed reload, the proofs, and the pause.
extension ProgramServer {
    package func record(_ outcomes: [SiteSync.Outcome], in sync: SiteSync) throws {
        let checked = outcomes.filter { $0.status.serviceFacts?.isChecked == true }
        guard !checked.isEmpty else { return }
        let reload = Result { try payReload(checked, in: sync) }
        var changed: [SiteSync.Outcome] = []
        var isStopped: [String: Bool] = [:]
        for outcome in checked {
            guard let facts = outcome.status.serviceFacts else { continue }
            if outcome.failure == nil { state.attempts[facts.service.stem] = nil }
            for check in facts.checks { isStopped[check.address] = check.isStopped }
            for address in facts.paused { isStopped[address] = true }
            if try record(facts, of: outcome) { changed.append(outcome) }
        }
        if !state.paused.isEmpty { state.updatePause(isStopped, run: services.first.flatMap(currentRun), now: run.now) }
        try saveState()
        try sync.observeAgain(changed, afterChangeOf: self)
        try reload.get()
        try ProgramCredentials(of: self, programs.settings.get(), sync.observer).endRetired()
    }

    /// Reloads for a new credential, unless a deployment has, or the program will read it at its start.
    private func payReload(_ outcomes: [SiteSync.Outcome], in sync: SiteSync) throws {
        guard state.owesReload else { return }
        let running = outcomes.first { outcome in
            guard let facts = outcome.status.serviceFacts else { return false }
            return !facts.isStopped && !(facts.service.isPending && facts.needsRestart)
        }
        // The sites that this run has left out may be running.
        guard running != nil || reloads > 0 || outcomes.count == services.count else { return }
        if reloads == 0, let running, let facts = running.status.serviceFacts {
            let service = facts.service
            if let delay = delay(of: "", credentialSubject, service) { throw delay }
            guard !hasHung else { return }
            run.listeners[service.stem] = facts.checks.filter(\.hasChain).map(\.listener)
            let target = target(of: running.site)
            let transaction = Transaction(target)
            do throws(CommandFailure) {
                try transaction.test()
                let reload = try transaction.reload(watchingWorkers: false)
                // The chain stays, so no handshake shows when the old processes stop accepting connections.
                let pause = min(control(of: service).startSeconds, 1) * 1_000
                programs.turns.waiting { Gate.pause(milliseconds: pause) }
                _ = running.status.observation.installed.map { target.check($0, in: service.file).after(reload) }
            } catch {
                throw noteAttempt("", credentialSubject, service, error)
            }
        }
        state.owesReload = false
        state.attempts[""] = nil
        try sync.observeAgain(outcomes, afterChangeOf: self)
    }

    /// Saves the new listeners and proofs, and returns whether the service has moved with them.
    private func record(_ facts: ServiceFacts, of outcome: SiteSync.Outcome) throws -> Bool {
        var service = facts.service
        let proven = facts.checks.filter(\.isProven).map(\.probe)
        let hadProof = service.isClient || outcome.site.service?.listeners.contains(where: \.hasMoved) == true
        let wasProven = hadProof && !service.isPending
        service.watched = service.listeners.filter { !facts.otherDefaults.contains($0.probe) }.map { old in
            var listener = old
            listener.hasMoved = old.hasMoved || proven.contains(old.probe)
            return listener
        }
        let hasMoved = outcome.status.observation.hasSigned && !wasProven
        if hasMoved {
            if service.isPending { service.outdatedRun = nil }
            service.isPending = false
            service.wasNamed = service.isClient ? nil : facts.isNamedInConfiguration
        }
        try service.save(in: FileTransaction())
        guard hasMoved else { return false }
        guard !service.isClient else { return true }
        Output.note(
            "\(service.program) now serves \(service.host) with the key in the KMS, at \(Output.firstFew(service.addresses))"
        )
        return true
    }
}
