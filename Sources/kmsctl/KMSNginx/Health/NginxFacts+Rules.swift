// SPDX-License-Identifier: Apache-2.0
import KMSFleet
import KMSHealth
import KMSModel
import KMSServing

/// Each rule is pure.
extension NginxFacts {
    package func findings(at now: Int64) -> [Finding] { nginxSetup + runningNginx(at: now) + certificateUses }

    private var nginxSetup: [Finding] {
        var found: [Finding] = []
        if let (path, remedy) = missingModule { found.append(.missingModule(in: path, remedy: remedy)) }
        if let command = providerFileRepair {
            let detail = "NGINX would not start if an upgrade removed the NGINX module"
            found.append(Finding(.providerFileMissing, detail, remedy: "Run `\(command)`."))
        }
        if let (kind, problem) = changedSettings?.difference(of: "NGINX", restart: NginxProgram.restartCommand) {
            found.append(Finding(kind, problem))
        }
        if let file = changedCredentialFile {
            let detail = "\(file) has changed, and NGINX keeps the earlier credential until that expires"
            found.append(Finding(.credentialNotLoaded, detail, remedy: Self.reloadRemedy))
        }
        if let file = touchedCredentialFile {
            let detail = "\(file) was moved, or got another owner or mode. NGINX reads the file at its next reload"
            found.append(Finding(.credentialTouched, detail, remedy: Self.reloadRemedy))
        }
        for (path, worker) in unreadableTokenFiles {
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
    private func runningNginx(at now: Int64) -> [Finding] {
        var found = takenAddresses.map { address in
            Finding(
                .startFails, of: address,
                "NGINX would neither reload nor start, because another program has this address",
                remedy: "Stop that program, or change the `listen` line. `ss -ltnp` names the program.")
        }
        if let file = unloadedFile {
            found.append(
                Finding(
                    .reloadPending, "NGINX has not loaded the current \(file)",
                    remedy: Self.reloadRemedy + " If this warning stays, see NGINX's error log."))
        }
        found += unloadedCertificates.map { judge($0, at: now) }
        for (site, address) in missedAddresses {
            found.append(
                Finding(
                    .otherAddress, of: site, "clients of \(address) get another site's certificate",
                    remedy:
                        "Add `listen \(address.trimmingPrefix("*:")) ssl;` to the site's server block, and reload NGINX."
                ))
        }
        return found
    }

    private func judge(_ old: UnloadedCertificate, at now: Int64) -> Finding {
        let end = old.served.upperBound
        var kind = FindingKind.reloadPending
        if Expiry.overdue.isPassed(by: old.served, at: now) { kind = .overdue }
        if end < now { kind = .expired }
        let detail =
            "NGINX has not loaded the new certificate, and the served one is valid until \(Timestamp(seconds: end).rfc3339)"
        return Finding(kind, of: old.site, detail, remedy: Self.reloadRemedy)
    }

    /// What a renewal can break while `nginx -t` still passes.
    private var certificateUses: [Finding] {
        var found = certificatesWithoutClientAuth.map { directive, path in
            Finding(
                .upstreamRejects, "the \(directive) \(path) lacks clientAuth, so upstream servers reject it",
                remedy: "Use a separate certificate with clientAuth for \(directive), for example from a private CA.")
        }
        for file in staplingFiles {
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
}
