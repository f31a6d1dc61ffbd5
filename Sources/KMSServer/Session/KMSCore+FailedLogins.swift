internal import KMSStore
package import Logging

extension KMSCore {
    /// Writes the summaries of failed logins after each interval, until the task is cancelled.
    func summarizeFailedLoginsRegularly(logger: Logger) async {
        while (try? await Task.sleep(for: FailedLogins.interval)) != nil { await summarizeFailedLogins(logger: logger) }
    }

    /// Writes one audit record and one log line for each source of failed logins that got no records of their own.
    package func summarizeFailedLogins(logger: Logger) async {
        for (source, count) in failedLogins.endInterval() {
            logger.notice(
                "more logins failed",
                metadata: [
                    "count": "\(count)", "type": "\(source.actorType)", "id": "\(source.actor ?? "-")",
                    "client": "\(source.address ?? "-")",
                ])
            // If the disk is full, the log line is all that remains.
            try? await audit.record(
                AuditEvent(failedLogins: "Login failed \(count) more \(count == 1 ? "time" : "times")", source))
        }
    }
}
