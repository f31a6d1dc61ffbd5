// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSNginx
import KMSSupport
import OpenSSLCrypto

/// The differences between a site and what it should be.
struct SiteRules {
    typealias Difference = SiteStatus.Difference

    let site: Site
    let seen: Observation
    let steps: [SiteStep]

    /// A cause precedes its effects. The results of one rule are equally serious, so that none hides a worse one.
    var all: [Difference] {
        if case .nothing = seen.use { return [withoutBlock()] }
        if let service = site.service {
            let own = [
                files(), certificate(), key(), state(of: service), nextStart(of: service), store(), fallback(),
                upcoming(), schedule(),
                lateness(),
            ]
            return own.compactMap(\.self)
        }
        let rules: [() -> Difference?] = [
            reversion, files, certificate, key, handshake, records, store, leftovers, operation, process, fallback,
            names, formerKey, upcoming, caOutage, schedule, lateness,
        ]
        return rules.compactMap { $0() }
    }

    /// - Parameter remedy: what the operator does if sync has no step.
    private func finding(_ state: FindingKind, _ code: CommandFailure.Code, _ cause: String, _ remedy: String?)
        -> Difference
    {
        (state, CommandFailure(code, cause, remedy: steps.isEmpty ? remedy : syncRemedy))
    }

    var syncRemedy: String { "Run `kmsctl nginx sync \(selector)`." }
    private var selector: String { "--site \(site.name.shellWord)\(seen.nginxOption)" }
    private var siteArgument: String { site.name.shellWord + seen.nginxOption }
    private var adoption: String {
        let engine = site.entry?.hadEngineKey == true ? " --engine-keys" : ""
        return "`kmsctl nginx adopt --site \(site.title.shellWord)\(engine)\(seen.nginxOption)`"
    }
    private var keyName: String { site.key ?? site.name }

    /// Whether a site that `sites.json` lacks appears to have been renewed by this server.
    private var wasRenewedHere: Bool {
        // Only a site with a chain file has this origin and a combined file.
        if case .unrecorded = site.origin { return site.hasCombinedFile }
        if let record = seen.record { return record.renewal == .server }
        return seen.installed?.seemsToRenewAutomatically == true
    }

    /// The end of a sentence, with the command that makes this server renew its sites again.
    private var renewalAdoption: String {
        let server = seen.record?.acmeServer?.shellWord ?? "URL"
        return
            "`kmsctl nginx adopt --site \(site.title.shellWord) --acme-email ADDRESS --acme-server \(server)\(seen.nginxOption)`, with the site's other renewal options."
    }

    private var moveRemedy: String {
        site.isRenewedBySync ? " `kmsctl site rotate \(siteArgument) --key NEW` moves the site to another key." : ""
    }

    private var newCertificateRemedy: String {
        switch site.renewedBy {
        case .renewer(let renewer?):
            "On \(renewer.host), `kmsctl renewer run` obtains its certificate, or says why it cannot."
        case .sync: "`kmsctl site renew \(siteArgument)` renews it, or says why it cannot."
        case _ where seen.lacksRecord(of: site) && wasRenewedHere: "Run \(renewalAdoption)"
        case _ where site.followsURL:
            "Renew it on the server that publishes \(site.store?.chainFile ?? "its chain"), and check that URL."
        case _ where site.followsStore:
            "Run `kmsctl cert renew` on the machine that renews it, or `kmsctl cert import --replace`."
        case _ where site.isManaged: "Get a new certificate, as \"Use a bought certificate\" in nginx.md says."
        default: "Install a new certificate, and reload NGINX."
        }
    }

    private func reversion() -> Difference? {
        guard case .original(let file) = seen.use else { return nil }
        let kind = site.hasCombinedFile || file == site.certificateFile ? "certificate" : "key"
        return finding(
            .reverted, .input, "NGINX's configuration names the original \(kind) file \(file) again",
            "Run \(adoption) again, or with --undo. If a template writes that line, change the template.")
    }

    private func withoutBlock() -> Difference {
        let removal =
            switch site.origin {
            case .adopted where site.isRenewedBySync: "run `kmsctl site remove \(siteArgument)`"
            case .adopted(let entry): "run `kmsctl nginx remove \(entry.name.shellWord)\(seen.nginxOption)`"
            case .container: "remove it from KMS_NGINX_SITES"
            default: "delete that file"
            }
        if let file = seen.strayKeyFile {
            return finding(
                .unused, .input, "the server block names the key file \(file) now, as after certbot --nginx",
                "To keep that file, \(removal). To move its key into the KMS, run \(adoption) with a new server file or --api-key-file, and your renewal options."
            )
        }
        let cause = "no server block uses \(site.keyFile)"
        guard seen.hasLostClients else {
            return finding(
                .unused, .input, cause, "Name it in the site's server block. If the site is gone, \(removal).")
        }
        let remedy =
            "Restore the site's server block, and reload NGINX. If the site is gone, run `kmsctl site remove \(keyName.shellWord)` as the administrator. If only this server has dropped it, \(removal)."
        if seen.hasLostKey { return finding(.removalPending, .input, cause, "If the site is gone, \(removal).") }
        guard seen.hasSigned, lateness() == nil else {
            return finding(.vanished, .input, cause + ", so the site's clients fail", remedy)
        }
        return finding(.removalPending, .input, cause + ", so the next reload ends the site", remedy)
    }

    private func files() -> Difference? {
        switch seen.defect {
        case nil: nil
        case .unusable(let failure)?: (.fileUnusable, failure)
        case .missing? where seen.hasPlaceholder && seen.storedChain?.isPlaceholder == true:
            finding(
                .awaitingCertificate, .data, "the site has only a placeholder certificate yet", newCertificateRemedy)
        case .missing(let file)?:
            // The KMS or the store can explain why nothing writes the file.
            (steps.isEmpty ? key() ?? store() : nil)
                ?? finding(
                    .fileMissing, .input, "\(file) is missing, or only a placeholder",
                    site.hasCombinedFile && site.isManaged
                        ? syncRemedy : "Correct the path in the server block, or restore the file.")
        case .keyMismatch?:
            finding(
                .keyMismatch, .input, "the key \(site.keyFile) does not match the certificate \(site.certificateFile)",
                "Use the certificate that was issued for this key, or a reference to the certificate's key.")
        }
    }

    private func certificate() -> Difference? {
        for case let chain? in [seen.installed, seen.servedChain] {
            if chain.expiry < seen.now {
                let renewalRemedy = leftovers()?.problem.sentence ?? newCertificateRemedy
                let remedy =
                    chain.der == seen.installed?.der ? renewalRemedy : "Reload \(site.service?.program ?? "NGINX")."
                return finding(.expired, .data, "the certificate has expired (\(chain.summary))", remedy)
            }
            if seen.isRevoked(chain) {
                return finding(
                    .revoked, .data, "the certificate is revoked (serial \(chain.serial))", newCertificateRemedy)
            }
        }
        return nil
    }

    private func key() -> Difference? {
        if case .unavailable(let failure) = seen.kms { return (.kmsUnavailable, failure) }
        guard let keys = seen.keys else { return nil }
        let served = (seen.installed ?? seen.storedChain)?.publicKeyInfo ?? keys.newest
        // A renewal needs the newest version too.
        for version in site.isRenewedBySync ? [served, keys.newest] : [served] {
            let subject =
                version == keys.newest || keys.newest == nil ? "the key" : "the certificate's version of the key"
            switch version.flatMap({ keys.canSign[$0] }) {
            case true?: continue
            case false?:
                return finding(
                    .keyDisabled, .refused, "\(subject) \"\(keyName)\" is disabled or not active",
                    "As the administrator, run `kmsctl key enable \(keyName.shellWord)`. If it is revoked, rotate it, and obtain a new certificate."
                        + moveRemedy)
            case nil:
                let reimport =
                    " If its key file still exists, `kmsctl nginx adopt` with a new server file or --api-key-file imports it again."
                let readdition: String = " If a restore has lost the site, repeat `kmsctl site add` on the renewer."
                let recovery: String = if site.isJoined { readdition } else { site.entry == nil ? "" : reimport }
                return finding(
                    .keyMissing, .notFound, "the KMS does not show \(subject) \"\(keyName)\"",
                    "Check its name and this server's access, or restore it." + recovery
                        + moveRemedy)
            }
        }
        return nil
    }

    func handshake() -> Difference? {
        let cause = seen.served.cause ?? ""
        switch seen.served {
        case .other where seen.hasOtherListener: return (.notServed, otherListener(cause))
        case .handshakeFailed where seen.hasOtherListener: return (.handshakeFails, otherListener(cause))
        case .other where seen.isUnselectable:
            return (
                .notServed,
                CommandFailure(
                    .unreachable, cause, remedy: "Check `listen` and `server_name` in its block, and reload NGINX.")
            )
        // A reload would give the block's clients a certificate that they reject.
        case .other where names()?.kind == .wrongName, .notLoaded where names()?.kind == .wrongName: return nil
        case .other, .notLoaded, .reloadRejected:
            return finding(.notServed, .unreachable, cause, "Reload NGINX, and see its error log.")
        case .handshakeFailed:
            return (
                .handshakeFails,
                CommandFailure(
                    .unreachable, cause,
                    remedy:
                        "Reload NGINX. If that does not help, see its error log, and the other steps of `kmsctl doctor`."
                )
            )
        case .served, .unknown, .stopped, .unused:
            return seen.flaw.map { flaw in
                // An import into the KMS does not reach every kind of site.
                let remedy: String = flaw.cause == .expired ? newCertificateRemedy : flaw.remedy
                return finding(.invalid, .data, "clients reject the chain: \(flaw.message)", remedy)
            }
        }
    }

    private func otherListener(_ cause: String) -> CommandFailure {
        CommandFailure(
            .unreachable, cause,
            remedy: "NGINX does not seem to run. Find the program that has its port with `ss -ltnp`, and start NGINX.")
    }

    private func records() -> Difference? {
        if site.entry?.isPending == true {
            return finding(
                .interrupted, .input, "the site's adoption was interrupted", "Run `kmsctl nginx adopt` again.")
        }
        guard seen.lacksRecord(of: site) else { return nil }
        let remedy = "Restore that file, or run " + (wasRenewedHere ? renewalAdoption : "\(adoption).")
        return finding(.unrecorded, .input, "the file sites.json lacks it, so it is not renewed", remedy)
    }

    private var hasLostFolder: Bool {
        site.isJoined && !seen.hasSiteList && seen.installed == nil && seen.disabledChain == nil
    }

    private func store() -> Difference? {
        guard site.hasCombinedFile else { return nil }
        let place = site.store?.chainFile ?? "the KMS"
        switch seen.stored {
        case .unusable(let failure): return (.chainUnusable, failure)
        case .nothing where !site.needsStoredChain && !site.isRenewedBySync: return nil
        case .nothing where hasLostFolder:
            let domains = site.hosts.map { " --domain " + $0.shellWord }.joined()
            let credential = seen.credentialFile.map { " --api-key-file " + $0.shellWord } ?? ""
            return finding(
                .chainUnusable, .notFound,
                "the key \"\(keyName)\" has no active certificate in \(place), and its file is lost",
                "Restore \(Path.parent(of: site.keyFile)) from a backup. Otherwise stop NGINX, run `kmsctl cert renew \(keyName.shellWord)\(domains)\(credential) --chain-file \(site.keyFile.shellWord) -- --email ADDRESS --accept-tos --http`, and repeat this command."
            )
        case .nothing:
            let enabling = seen.disabledChain.map { "As the administrator, run `kmsctl key enable \($0.shellWord)`." }
            return finding(
                .chainUnusable, .notFound, "the key \"\(keyName)\" has no active certificate in \(place)",
                enabling ?? newCertificateRemedy)
        case .chain(let chain) where seen.isRevoked(chain):
            return finding(.chainUnusable, .data, "the certificate in \(place) is revoked", newCertificateRemedy)
        case .chain, .unknown: return nil
        }
    }

    /// What another program has done to the site's files. The site's steps do not repair it.
    private func leftovers() -> Difference? {
        if let file = seen.strayKeyFile {
            let cause = "one of its server blocks names the key file \(file) now, as after certbot --nginx"
            let remedy = "Name \(site.keyFile) in that block again, or adopt that block."
            return (.reverted, CommandFailure(.input, cause, remedy: remedy))
        }
        switch seen.original {
        case .unchanged, .new: return nil
        case .unusable(let failure): return (.originalReplaced, failure)
        case .otherKey(let file, let isComplete):
            let cause = "another program has written a certificate for another key to \(file), and it is not served"
            let undo = "`kmsctl nginx adopt --undo \(selector)`"
            let remedy =
                if site.renewedBy.hasTakenOver {
                    "kmsctl renews this site, so remove it from that program, and delete the file."
                } else if isComplete, seen.hasRotatedKey(of: site) {
                    "The site has a new key in the KMS, so remove it from that program, and delete the file."
                } else if isComplete {
                    "To serve it, run \(undo), and adopt the site again with a new server file or --api-key-file."
                } else {
                    "The certificate is for other names, or the original key file lacks its key. Restore the previous certificate, or add the new key."
                }
            return (.originalReplaced, CommandFailure(.data, cause, remedy: remedy))
        }
    }

    private func operation() -> Difference? {
        if case .stopped(let timer) = seen.schedule {
            let remedy = "Run `systemctl enable --now \(timer)`."
            return (
                .timerStopped,
                CommandFailure(.input, "nothing renews it, because \(timer) is not running", remedy: remedy)
            )
        }
        return seen.challengeGap.map { (.challengeUnanswered, $0) }
    }

    private func process() -> Difference? {
        guard case .stopped = seen.served else { return nil }
        return (
            .nginxStopped,
            CommandFailure(
                .unreachable, "NGINX is not running", remedy: "Start it. If that fails, `nginx -t` says why.")
        )
    }

    private func fallback() -> Difference? { seen.fallbackGap.map { (.fallbackBehind, $0) } }

    private func formerKey() -> Difference? {
        guard seen.hasFormerKey else { return nil }
        let remedy =
            site.isRenewedBySync
            ? "Run `kmsctl site rotate \(siteArgument)`. If the key was stolen, see emergencies.md."
            : "On the renewer, run `kmsctl site rotate \(keyName.shellWord)`. If the key was stolen, add --compromised --again."
        return finding(
            .formerKey, .data, "the site has returned to a replaced key, because the KMS has lost the newer one", remedy
        )
    }

    private func lateness() -> Difference? {
        guard let chain = seen.installed, Expiry.overdue.isPassed(by: chain.validity, at: seen.now) else { return nil }
        // This machine can hold a restored certificate on purpose, but not into its last day.
        if let planned = seen.renewalTime, planned > seen.now, chain.expiry > seen.now + 86_400 { return nil }
        let expiry = Timestamp(seconds: chain.expiry).rfc3339
        return finding(.overdue, .data, "the certificate is valid only until \(expiry)", newCertificateRemedy)
    }

    private func upcoming() -> Difference? {
        if let (chain, file) = seen.newOriginal, !steps.isEmpty {
            return finding(.outdated, .input, "the chain in \(file) (\(chain.summary)) waits for its deployment", nil)
        }
        // Otherwise the step repairs a file or a handshake, which has its own difference.
        if steps.contains(where: { $0 != .renew }), seen.defect == nil, seen.served.cause == nil {
            if let stored = seen.storedChain, stored.der == seen.servedChain?.der {
                return finding(.outdated, .input, "the certificate is current, but the site's files are not", nil)
            }
            let chain = seen.storedChain.map { " (\($0.summary))" } ?? ""
            return finding(.outdated, .input, "the stored chain\(chain) waits for its deployment", nil)
        }
        if seen.hasUncertifiedKey {
            return finding(
                .keyRotated, .input, "the new version of the key \"\(keyName)\" has no certificate yet",
                newCertificateRemedy)
        }
        if let planned = seen.renewalTime, planned <= seen.now {
            return finding(.renewalDue, .input, "the certificate is due for renewal", newCertificateRemedy)
        }
        return nil
    }

    private func caOutage() -> Difference? {
        guard let since = seen.attempts.caOutageStart, Grace.isOver(since: since, at: seen.now) else { return nil }
        let cause = "the CA has been unreachable since \(Timestamp(seconds: since).rfc3339)"
        return finding(.caUnreachable, .unreachable, cause, "`kmsctl doctor` shows the cause.")
    }

    private var lackOfSchedule: FindingKind { site.needsStoredChain ? .unrenewed : .unscheduled }

    private func schedule() -> Difference? {
        guard case .doubtful(let remedy) = seen.schedule else { return missingRenewer() }
        return finding(lackOfSchedule, .input, "nothing appears to keep its certificate current", remedy)
    }

    private func missingRenewer() -> Difference? {
        switch site.renewedBy {
        case .sync, .renewer(.some), .manual, .unknown: return nil
        case .renewer(nil):
            return finding(
                lackOfSchedule, .input, "its group has no renewer",
                "On the renewer's machine, run `kmsctl renewer setup --group GROUP --acme-email ADDRESS`.")
        case .server(let name):
            return finding(
                lackOfSchedule, .input, "\(name ?? "another server") renews it only for itself",
                "See \"Hand over to a renewer\" in self-renewal.md. If this is that server, run \(renewalAdoption)")
        }
    }
}

extension Observation {
    /// Whether the site needs the entry that `sites.json` has lost. A site with a stored chain needs none.
    func lacksRecord(of site: Site) -> Bool {
        switch (site.origin, stored) {
        case (.unrecorded, _): true
        case (.joined, .nothing): installed != nil && !site.followsURL
        case (.joined, .chain): !hasSiteList && record?.renewal == .server
        default: false
        }
    }

    /// Whether the site no longer has the key that was adopted.
    fileprivate func hasRotatedKey(of site: Site) -> Bool {
        installed.map { (try? $0.publicKeyInfo.sha256) != site.entry?.publicKey } ?? false
    }
}
