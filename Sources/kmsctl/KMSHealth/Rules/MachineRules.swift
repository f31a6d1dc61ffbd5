// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSBackend
import KMSChains
import KMSFleet
import KMSModel

/// Turns a machine's facts and the time into findings. Each rule is pure.
package struct MachineRules {
    private let facts: MachineFacts
    private let now: Int64

    package static func findings(_ facts: MachineFacts, at now: Int64) -> [Finding] {
        let rules = MachineRules(facts: facts, now: now)
        let parts: [[Finding]] = [
            rules.system, facts.servers, rules.connection,
            facts.endDates.compactMap(rules.judge), facts.secondKMSs.flatMap(rules.failover), rules.renewal,
            facts.rotations, facts.authorities, facts.failedRuns.map(rules.judge),
        ]
        return Array(parts.joined())
    }

    private func hasLasted(outageOf url: String) -> Bool { Grace.isOver(since: facts.outageStarts[url], at: now) }

    private func date(_ seconds: Int64) -> String { Timestamp(seconds: seconds).rfc3339 }

    // MARK: The KMS

    private var connection: [Finding] {
        var found = facts.failedLogins.map { Finding(.kmsUnavailable, of: $0.subject, $0.cause) }
        found += facts.loginLimits.map { Finding(.loginLimited, $0) }
        found += facts.outdatedCAs.map { endpoint, expiry in
            Finding(
                .caRenewed, of: endpoint,
                "kmsd has renewed its CA certificate, and this machine's copy expires at \(date(expiry))",
                remedy: "Run `kmsctl nginx sync`, or replace the copy with ca.pem from kmsd's data directory.")
        }
        return found
    }

    private func judge(_ end: EndDate) -> Finding? {
        let (kind, subject, noun, remedy) = describe(end.owner)
        var detail = "\(noun) \(end.end < now ? "expired" : "expires") at \(date(end.end))"
        let laterExpiry = end.neededUntil.flatMap { $0 > end.end ? $0 : nil }
        if let laterExpiry { detail += ", before its certificate (\(date(laterExpiry)))" }
        if Expiry.overdue.isPassed(from: end.start, to: end.end, at: now) {
            var finding = Finding(kind, of: subject, detail, remedy: remedy)
            finding.parts = [noun]
            return finding
        }
        guard laterExpiry != nil else { return nil }
        return Finding(.endsBeforeCertificate, of: subject, detail, remedy: remedy)
    }

    private func describe(_ owner: EndDate.Owner) -> (FindingKind, subject: String?, noun: String, remedy: String?) {
        switch owner {
        case .kmsCertificate(let endpoint):
            (
                .tlsExpiring, endpoint, "the KMS's TLS certificate",
                "Renew that certificate, and reload the KMS. With kmsd, replace the file in tls.certificate, and run `systemctl reload kmsd`."
            )
        case .caCertificate(let endpoint):
            (
                .tlsExpiring, endpoint, "the CA certificate of the KMS",
                "Install its successor in the KMS's chain, or in this machine's ca_certs_file."
            )
        case .clientCertificate(let endpoint):
            (
                .tlsExpiring, endpoint, "this machine's client certificate",
                "Install a new client certificate, and restart the servers that use it."
            )
        case .credential(let endpoint, let remedy):
            (.credentialExpiring, endpoint, "this machine's credential", remedy)
        case .key(let name):
            (.keyExpiring, nil, "the key \(name)", KeyDescription.expiryRemedy)
        case .intermediate(let site):
            (.issuerExpiring, site, "the issuer", "Renew the certificate, or install it with the CA's current chain.")
        }
    }

    private func failover(_ all: [MachineFacts.SecondKMS]) -> [Finding] {
        guard !all.isEmpty else { return [.ok(.failover, "no second KMS is configured")] }
        let hasSpareNode = all.count { $0.kind == .node && $0.state.failure == nil } > 1
        return all.map { kind, endpoint, state in
            switch state {
            case .ready:
                return .ok(.failover, of: endpoint, "this endpoint accepts the server's credential, and has its keys")
            case .partlyChecked:
                return .unknown(.failover, "not every key was seen in the fallback", remedy: "Run `kmsctl doctor`.")
            case .failed(let cause):
                let isShortOutage =
                    cause.code == .unreachable && !hasLasted(outageOf: endpoint)
                if kind == .node, hasSpareNode, isShortOutage { return Finding(.nodeDown, of: endpoint, cause) }
                return Finding(.cannotFailOver, of: endpoint, cause)
            }
        }
    }

    // MARK: Renewal and timers

    private var renewal: [Finding] {
        var found = facts.renewalObstacles.map { Finding(.renewalBlocked, of: $0.subject, $0.cause) }
        for (endpoint, cause) in facts.failedRenewers {
            // The web servers depend on the same KMS, but have credentials of their own.
            let isOutage = cause.code == .unreachable
            found.append(isOutage ? Finding(.kmsUnavailable, of: endpoint, cause) : Finding(.renewalBlocked, cause))
            found.append(.pending(.renewal, "the renewer's sites and servers could not be checked"))
        }
        found += facts.renewalAdvice.map { Finding(.renewalAdvice, of: $0.subject, $0.cause) }
        found += facts.caOutages.map { outage in
            var finding = Finding(.renewalBlocked, outage.cause)
            if outage.isTemporary, !hasLasted(outageOf: outage.url) {
                finding = Finding(
                    .shortOutage, outage.cause.message, remedy: "Wait. After six hours, this becomes a failure.")
            }
            finding.parts = [outage.url]
            return finding
        }
        return found
    }

    private func judge(_ run: FailedRun) -> Finding {
        let isExcused = run.mayBeOver && !Grace.isOver(since: run.since, at: now)
        var kind: FindingKind = isExcused ? .runFailedRecently : .runFailed
        if run.isBackup { kind = .backupFailed }
        return Finding(
            kind, of: run.command, "the last run has failed: \(run.cause)",
            remedy: "Run `\(run.command)`. If that fails again, fix the cause that it prints or logs.")
    }

    private var system: [Finding] {
        var found = facts.fullDirectories.map {
            Finding(
                .diskFull, of: $0, "the disk is full, so no certificate can be saved",
                remedy: "Free some space on that disk.")
        }
        found += facts.disabledUnits.map { unit in
            // A cluster manager may start NGINX.
            Finding(
                unit == "nginx" ? .nginxDisabled : .unitDisabled, "a reboot would not start \(unit)",
                remedy: "Run `systemctl enable \(unit)`.")
        }
        if let cause = facts.alarmFailure {
            found.append(
                Finding(
                    .alarmFailed, "the alarm has failed: \(cause)",
                    remedy: "Fix the cause, and run `kmsctl status --test-alarm`."))
        }
        if facts.lacksAlarm {
            let detail = "a failure would reach nobody, because this machine has no sendmail and no alarm command"
            found.append(Finding(.noAlarm, detail, remedy: Alarm.setupAdvice))
        }
        if facts.lacksAlarmTimer {
            let detail = "no alarm is sent, because \(StatusTimer.name) is not running"
            found.append(Finding(.alarmUnscheduled, detail, remedy: Timers.remedy(for: StatusTimer.name)))
        }
        return found + facts.failedProbes.map { Finding($0.code == .unreachable ? .shortOutage : .checkFailed, $0) }
    }
}
