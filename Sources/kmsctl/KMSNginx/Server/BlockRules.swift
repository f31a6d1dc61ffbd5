// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSRenewal
import KMSServing
import KMSSupport

/// The rules that only NGINX's sites need.
struct BlockRules {
    typealias Difference = SiteStatus.Difference

    let facts: BlockFacts
    let rules: SiteRules
    private var site: InstalledSite { rules.site }
    private var seen: Observation { rules.seen }
    private var lacksRecord: Bool { facts.lacksRecord(of: site, seen) }

    func advice(on repair: SiteRules.Repair) -> String? {
        switch repair {
        case .lostRenewal: lacksRecord && wasRenewedHere ? "Run \(renewalAdoption)" : nil
        case .listener: "Reload NGINX, and see its error log for a failed reload or a conflicting server name."
        case .lostKey where site.isJoined: " If a restore has lost the site, repeat `kmsctl site add` on the renewer."
        case .lostKey where site.isAdopted:
            " If a restore has undone the replacement of a stolen key, run `kmsctl site rotate \((site.key ?? site.name).shellWord) --compromised --again` where the site is renewed. Otherwise, if its key file still exists, `kmsctl nginx adopt` with a new server file or --api-key-file imports it again."
        case .lostKey: nil
        case .ownRenewal: " If this is that server, run \(renewalAdoption)"
        case .otherName: " If the name is not this site's, or was dropped, correct server_name or ssl_certificate."
        }
    }

    private var adoption: String {
        let engine = site.entry?.hadEngineKey == true ? " --engine-keys" : ""
        return "`kmsctl nginx adopt --site \(site.title.shellWord)\(engine)\(seen.option)`"
    }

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
            "`kmsctl nginx adopt --site \(site.title.shellWord) --acme-email ADDRESS --acme-server \(server)\(seen.option)`, with the site's other renewal options."
    }

    func reversion() -> Difference? {
        guard case .original(let file) = seen.use else { return nil }
        let kind = site.hasCombinedFile || file == site.certificateFile ? "certificate" : "key"
        return rules.finding(
            .reverted, .input, "NGINX's configuration names the original \(kind) file \(file) again",
            "Run \(adoption) again, or with --undo. If a template writes that line, change the template.")
    }

    func withoutBlock() -> Difference {
        let removal =
            switch site.origin {
            case .adopted where site.isSelfRenewed: "run `kmsctl site remove \(rules.siteArgument)`"
            case .adopted: "run `kmsctl nginx remove \((site.entry?.name ?? site.name).shellWord)\(seen.option)`"
            case .container: "remove it from KMS_NGINX_SITES"
            default: "delete that file"
            }
        if let file = facts.strayKeyFile {
            return rules.finding(
                .unused, .input, "the server block names the key file \(file) now, as after certbot --nginx",
                "To keep that file, \(removal). To move its key into the KMS, run \(adoption) with a new server file or --api-key-file, and your renewal options."
            )
        }
        let cause = "no server block uses \(site.keyFile)"
        guard facts.hasLostClients else {
            return rules.finding(
                .unused, .input, cause, "Name it in the site's server block. If the site is gone, \(removal).")
        }
        let remedy =
            "Restore the site's server block, and reload NGINX. If the site is gone, run `kmsctl site remove \(rules.keyName.shellWord)` as the administrator. If only this server has dropped it, \(removal)."
        if seen.hasLostKey { return rules.finding(.removalPending, .input, cause, "If the site is gone, \(removal).") }
        guard seen.hasSigned, rules.lateness() == nil else {
            return rules.finding(.vanished, .input, cause + ", so the site's clients fail", remedy)
        }
        return rules.finding(.removalPending, .input, cause + ", so the next reload ends the site", remedy)
    }

    func handshake() -> Difference? {
        let cause = seen.served.cause ?? ""
        switch seen.served {
        case .other where facts.hasOtherListener: return (.notServed, otherListener(cause))
        case .handshakeFailed where facts.hasOtherListener: return (.handshakeFails, otherListener(cause))
        case .other where facts.isUnselectable:
            return (
                .notServed,
                CommandFailure(
                    .unreachable, cause, remedy: "Check `listen` and `server_name` in its block, and reload NGINX.")
            )
        // A reload would give the block's clients a certificate that they reject.
        case .other where rules.names()?.kind == .wrongName, .notLoaded where rules.names()?.kind == .wrongName:
            return nil
        case .other, .notLoaded:
            return rules.finding(.notServed, .unreachable, cause, "Reload NGINX, and see its error log.")
        case .handshakeFailed where facts.hasOtherSettings:
            let remedy =
                "Restart NGINX with `\(NginxProgram.restartCommand)`. It has earlier KMS settings, which a reload keeps."
            return (.handshakeFails, CommandFailure(.unreachable, cause, remedy: remedy))
        case .handshakeFailed:
            return (
                .handshakeFails,
                CommandFailure(
                    .unreachable, cause,
                    remedy:
                        "Reload NGINX, or restart it after a new API key. If that does not help, see its error log, and the other steps of `kmsctl doctor`."
                )
            )
        case .served, .unknown, .stopped, .unused, .pending: return nil
        }
    }

    func otherListener(_ cause: String) -> CommandFailure {
        CommandFailure(
            .unreachable, cause,
            remedy: "NGINX does not seem to run. Find the program that has its port with `ss -ltnp`, and start NGINX.")
    }

    func records() -> Difference? {
        if site.entry?.isPending == true {
            return rules.finding(
                .interrupted, .input, "the site's adoption was interrupted", "Run `kmsctl nginx adopt` again.")
        }
        guard lacksRecord else { return nil }
        let remedy = "Restore that file, or run " + (wasRenewedHere ? renewalAdoption : "\(adoption).")
        return rules.finding(.unrecorded, .input, "the file sites.json lacks it, so it is not renewed", remedy)
    }

    func lostChain() -> Difference? {
        guard site.isJoined, !facts.hasSiteList, seen.installed == nil, seen.disabledChain == nil else { return nil }
        let place = site.store?.chainFile ?? "the KMS"

        let domains = site.hosts.map { " --domain " + $0.shellWord }.joined()
        let credential = facts.credentialFile.map { " --api-key-file " + $0.shellWord } ?? ""
        return rules.finding(
            .chainUnusable, .notFound,
            "the key \"\(rules.keyName)\" has no active certificate in \(place), and its file is lost",
            "Restore \(Path.parent(of: site.keyFile)) from a backup. Otherwise stop NGINX, run `kmsctl cert renew \(rules.keyName.shellWord)\(domains)\(credential) --chain-file \(site.keyFile.shellWord) -- --email ADDRESS --accept-tos --http`, and repeat this command."
        )
    }

    /// What another program has done to the site's files. The site's steps do not repair it.
    func leftovers() -> Difference? {
        if let file = facts.strayKeyFile {
            let cause = "one of its server blocks names the key file \(file) now, as after certbot --nginx"
            let remedy = "Name \(site.keyFile) in that block again, or adopt that block."
            return (.reverted, CommandFailure(.input, cause, remedy: remedy))
        }
        switch seen.original {
        case .unchanged, .new: return nil
        case .unusable(let failure): return (.originalReplaced, failure)
        case .otherKey(let file, let isComplete):
            let cause = "another program has written a certificate for another key to \(file), and it is not served"
            let undo = "`kmsctl nginx adopt --undo \(rules.selector)`"
            let remedy =
                if site.renewedBy.hasTakenOver {
                    "kmsctl renews this site, so remove it from that program, and delete the file."
                } else if isComplete, hasRotatedKey {
                    "The site has a new key in the KMS, so remove it from that program, and delete the file."
                } else if isComplete {
                    "To serve it, run \(undo), and adopt the site again with a new server file or --api-key-file."
                } else {
                    "The certificate is for other names, or the original key file lacks its key. Restore the previous certificate, or add the new key."
                }
            return (.originalReplaced, CommandFailure(.data, cause, remedy: remedy))
        }
    }

    func process() -> Difference? {
        guard case .stopped = seen.served else { return nil }
        return (
            .nginxStopped,
            CommandFailure(
                .unreachable, "NGINX is not running", remedy: "Start it. If that fails, `nginx -t` says why.")
        )
    }

    /// Whether the site no longer has the key that was adopted.
    private var hasRotatedKey: Bool {
        seen.installed.map { (try? $0.publicKeyInfo.sha256) != site.entry?.publicKey } ?? false
    }
}
