// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSModel
import KMSServing
import KMSSupport

/// A reload that has disturbed the program in vain is repeated ever more rarely.
extension ProgramServer {
    func subject(of status: SiteStatus) -> String {
        let seen = status.observation
        let chain = seen.newOriginal?.chain ?? seen.storedChain ?? seen.installed
        return (chain?.fingerprint ?? "") + credentialSubject
    }

    var credentialSubject: String { state.credentials.values.compactMap(\.content).sorted().joined() }

    private func attempt(_ name: String, _ subject: String, _ service: Service) -> ProgramState.Attempt? {
        guard let last = state.attempts[name], last.subject == subject, !run.isRequested else { return nil }
        return last.run == currentRun(of: service) ? last : nil
    }

    /// Returns nil if a reload may be tried now.
    func delay(of name: String, _ subject: String, _ service: Service) -> CommandFailure? {
        guard let last = attempt(name, subject, service) else {
            state.attempts[name] = nil
            return nil
        }
        if last.hasRestarted { run.sparedSites.insert(name) }
        // After a step of the clock, the time says nothing.
        return last.time <= run.now && run.now < last.nextTime ? failure(after: last, service) : nil
    }

    /// A reload command that has failed at once has done no harm, so the next run repeats it.
    func noteAttempt(_ name: String, _ subject: String, _ service: Service, _ cause: CommandFailure)
        -> CommandFailure
    {
        guard reloads > 0 || hasHung, cause.code == .unreachable else { return cause }
        let last = state.attempts[name]
        let attempt = ProgramState.Attempt(
            subject: subject, run: currentRun(of: service), count: min(last?.count ?? 0, 100) + 1, time: run.now,
            cause: cause.message, hasRestarted: last?.hasRestarted == true || !run.restartedUnits.isEmpty)
        state.attempts[name] = attempt
        return failure(after: attempt, service)
    }

    private func failure(after attempt: ProgramState.Attempt, _ service: Service) -> CommandFailure {
        let repair = service.isPending ? service.linesRemedy : "See the log of \(service.program), or restart it."
        let command = "kmsctl nginx sync --site \(service.name.shellWord)\(service.option)"
        return CommandFailure(
            .unreachable, attempt.cause,
            remedy:
                "\(repair) Sync tries again after \(Timestamp(seconds: attempt.nextTime).rfc3339), and `\(command)` at once."
        )
    }
}
