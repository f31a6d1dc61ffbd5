// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSBackend
import KMSChains
import KMSFleet
import KMSModel
import KMSNginx

/// Turns a machine's facts and the time into findings. Each rule is pure.
package struct MachineRules {
    private let facts: MachineFacts
    private let now: Int64

    package static func findings(_ facts: MachineFacts, at now: Int64) -> [Finding] {
        let rules = MachineRules(facts: facts, now: now)
        let parts: [[Finding]] = [
            rules.system, rules.start, rules.nginxSetup, rules.runningNginx, rules.certificateUses, rules.connection,
            facts.endDates.compactMap(rules.judge), facts.secondKMSs.flatMap(rules.failover), rules.renewal,
            facts.rotations.flatMap(RotationRules.findings), facts.failedRuns.map(rules.judge),
        ]
        return Array(parts.joined())
    }

    private func hasLasted(outageOf url: String) -> Bool { Grace.isOver(since: facts.outageStarts[url], at: now) }

    private func date(_ seconds: Int64) -> String { Timestamp(seconds: seconds).rfc3339 }

    // MARK: NGINX

    private var start: [Finding] {
        switch facts.start {
        case nil: []
        case .success?: [.ok(.restart, "NGINX passes its test")]
        case .failure(let cause)?: [Finding(.startFails, cause)]
        }
    }

    private var nginxSetup: [Finding] {
        var found: [Finding] = []
        if let (path, remedy) = facts.missingModule { found.append(.missingModule(in: path, remedy: remedy)) }
        if let command = facts.providerFileRepair {
            let detail = "NGINX would not start if an upgrade removed the NGINX module"
            found.append(Finding(.providerFileMissing, detail, remedy: "Run `\(command)`."))
        }
        if let file = facts.changedSettingsFile {
            found.append(
                Finding(
                    .settingsNotLoaded, "the running NGINX does not use the current settings of \(file)",
                    remedy: "Restart NGINX. A reload rereads credential files, but not the settings."))
        }
        if let file = facts.changedCredentialFile {
            let detail = "\(file) has changed, and NGINX keeps the earlier credential until that expires"
            found.append(Finding(.credentialNotLoaded, detail, remedy: Self.reloadRemedy))
        }
        if let file = facts.touchedCredentialFile {
            let detail = "\(file) was moved, or got another owner or mode. NGINX reads the file at its next reload"
            found.append(Finding(.credentialTouched, detail, remedy: Self.reloadRemedy))
        }
        for (path, worker) in facts.unreadableTokenFiles {
            found.append(
                Finding(
                    .tokenFileUnreadable,
                    "NGINX's workers run as \(worker), who cannot read \(path), so their logins fail once that token has expired",
                    remedy: "Let the workers' group read the file and its directory (in Kubernetes: fsGroup)."))
        }
        return found
    }

    private static var reloadRemedy: String { "Run `systemctl reload nginx`." }

    /// Where the running NGINX differs from what its configuration promises.
    private var runningNginx: [Finding] {
        var found = facts.takenAddresses.map { address in
            Finding(
                .startFails, of: address,
                "NGINX would neither reload nor start, because another program has this address",
                remedy: "Stop that program, or change the `listen` line. `ss -ltnp` names the program.")
        }
        if let file = facts.unloadedFile {
            found.append(
                Finding(
                    .reloadPending, "NGINX has not loaded the current \(file)",
                    remedy: Self.reloadRemedy + " If this warning stays, see NGINX's error log."))
        }
        found += facts.unloadedCertificates.map(judge)
        return found + facts.addressFaults.map(judge)
    }

    private func judge(_ old: MachineFacts.UnloadedCertificate) -> Finding {
        let end = old.served.upperBound
        var kind = FindingKind.reloadPending
        if Expiry.overdue.isPassed(by: old.served, at: now) { kind = .overdue }
        if end < now { kind = .expired }
        let detail = "NGINX has not loaded the new certificate, and the served one is valid until \(date(end))"
        return Finding(kind, of: old.site, detail, remedy: Self.reloadRemedy)
    }

    private func judge(_ fault: MachineFacts.AddressFault) -> Finding {
        switch fault.kind {
        case .ownListener(let cause):
            Finding(.notServed, of: fault.site, cause, remedy: "Reload NGINX, and see its error log.")
        case .otherBlock(let address):
            Finding(
                .otherAddress, of: fault.site, "clients of \(address) get another site's certificate",
                remedy:
                    "Add `listen \(address.trimmingPrefix("*:")) ssl;` to the site's server block, and reload NGINX.")
        }
    }

    /// What a renewal can break while `nginx -t` still passes.
    private var certificateUses: [Finding] {
        var found = facts.certificatesWithoutClientAuth.map { directive, path in
            Finding(
                .upstreamRejects, "the \(directive) \(path) lacks clientAuth, so upstream servers reject it",
                remedy: "Use a separate certificate with clientAuth for \(directive), for example from a private CA.")
        }
        for file in facts.staplingFiles {
            if !file.fits {
                let detail =
                    "the ssl_stapling_file \(file.path) has no OCSP response for the certificate \(file.certificate)"
                found.append(Finding(.wrongStaplingFile, detail, remedy: StaplingFile.remedy))
            } else if file.isCertificateReplaced {
                let detail =
                    "kmsctl replaces the certificate \(file.certificate), but not its ssl_stapling_file \(file.path)"
                found.append(Finding(.fixedStaplingFile, detail, remedy: StaplingFile.remedy))
            }
        }
        return found
    }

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
                "Install a new client certificate, and restart NGINX."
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
