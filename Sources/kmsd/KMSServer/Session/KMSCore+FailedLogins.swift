internal import KMSStore
package import Logging

extension KMSCore {
    /// Writes the summaries of failed logins after each interval, until the task is cancelled.
    func summarizeFailedLoginsRegularly(logger: Logger) async {
        async let _ = recordPromptsRegularly(logger: logger)
        while (try? await Task.sleep(for: FailedLogins.interval)) != nil { await endLoginInterval(logger: logger) }
    }

    /// Records everything that is still held in memory, as at a shutdown.
    package func summarizeFailedLogins(logger: Logger) async {
        await recordPrompts(olderThan: .zero, logger: logger)
        await endLoginInterval(logger: logger)
    }

    private func recordPromptsRegularly(logger: Logger) async {
        while (try? await Task.sleep(for: .seconds(10))) != nil {
            await recordPrompts(olderThan: CodePrompts.timeout, logger: logger)
        }
    }

    private func recordPrompts(olderThan age: Duration, logger: Logger) async {
        for (source, count) in failedLogins.prompts.take(olderThan: age) {
            logger.notice(
                "no code followed a correct password",
                metadata: ["count": "\(count)", "id": "\(source.actor ?? "-")", "client": "\(source.address ?? "-")"])
            let times = count == 1 ? "" : " \(count) times"
            try? await audit.record(
                AuditEvent(failedLogins: "\(times) (correct password, no code)", source))
        }
    }

    /// Writes one audit record and one log line for each source of failed logins that got no records of their own.
    private func endLoginInterval(logger: Logger) async {
        for (source, count) in failedLogins.endInterval() {
            logger.notice(
                "more logins failed",
                metadata: [
                    "count": "\(count)", "type": "\(source.actorType)", "id": "\(source.actor ?? "-")",
                    "client": "\(source.address ?? "-")",
                ])
            // If the disk is full, the log line is all that remains.
            try? await audit.record(
                AuditEvent(failedLogins: " \(count) more \(count == 1 ? "time" : "times")", source))
        }
    }
}
