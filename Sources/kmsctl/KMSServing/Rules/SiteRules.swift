// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSRenewal
import KMSSupport
import OpenSSLCrypto

/// The differences between a site and what it should be.
package struct SiteRules {
    package typealias Difference = SiteStatus.Difference

    package let site: InstalledSite
    package let seen: Observation
    package let steps: [SiteStep]

    /// The one list for every server. A cause precedes its effects, and the results of one rule are equally serious, so
    /// that none hides a worse one.
    package var all: [Difference] {
        let server = seen.server
        if case .nothing = seen.use { return [server?.configuration(self)].compactMap(\.self) }
        let results: [Difference?] = [
            server?.configuration(self), files(), certificate(), key(), server?.handshake(self), chain(),
            otherListener(),
            server?.records(self), store(), server?.leftovers(self), operation(), server?.process(self), fallback(),
            names(), stolenKey(), formerKey(), upcoming(), caOutage(), schedule(), lateness(),
        ]
        return results.compactMap(\.self)
    }

    package func advice(on repair: Repair) -> String? { seen.server?.advice(on: repair, self) }

    /// - Parameter remedy: what the operator does if sync has no step.
    package func finding(_ state: FindingKind, _ code: CommandFailure.Code, _ cause: String, _ remedy: String?)
        -> Difference
    {
        (state, CommandFailure(code, cause, remedy: steps.isEmpty ? remedy : syncRemedy))
    }

    package var syncRemedy: String { "Run `kmsctl nginx sync \(selector)`." }
    package var selector: String { "--site \(site.name.shellWord)\(seen.option)" }
    package var siteArgument: String { site.name.shellWord + seen.option }
    package var keyName: String { site.key ?? site.name }

    private var moveRemedy: String {
        site.isSelfRenewed ? " `kmsctl site rotate \(siteArgument) --key NEW` moves the site to another key." : ""
    }

    private var newCertificateRemedy: String {
        switch site.renewedBy {
        case .renewer(let renewer?):
            "On \(renewer.host), `kmsctl renewer run` obtains its certificate, or says why it cannot."
        case .thisServer: "`kmsctl site renew \(siteArgument)` renews it, or says why it cannot."
        case _ where advice(on: .lostRenewal) != nil: advice(on: .lostRenewal) ?? ""
        case _ where site.followsURL:
            "Renew it on the server that publishes \(site.store?.chainFile ?? "its chain"), and check that URL."
        case _ where site.followsStore:
            "Run `kmsctl cert renew` on the machine that renews it, or `kmsctl cert import --replace`."
        case _ where site.isManaged: "Get a new certificate, as \"Use a bought certificate\" in nginx.md says."
        default: "Install a new certificate, and reload \(site.server.text)."
        }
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
                        ? syncRemedy : "Correct the path in the configuration, or restore the file.")
        case .keyMismatch?:
            finding(
                .keyMismatch, .input, "the key \(site.keyFile) does not match the certificate \(site.certificateFile)",
                "Use the certificate that was issued for this key, or a reference to the certificate's key.")
        }
    }

    private func certificate() -> Difference? {
        for case let chain? in [seen.installed, seen.servedChain] {
            if chain.expiry < seen.now {
                let renewalRemedy = seen.server?.leftovers(self)?.problem.sentence ?? newCertificateRemedy
                let remedy =
                    chain.der == seen.installed?.der ? renewalRemedy : "Reload \(site.server.text)."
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
        for version in site.isSelfRenewed ? [served, keys.newest] : [served] {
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

                return finding(
                    .keyMissing, .notFound, "the KMS does not show \(subject) \"\(keyName)\"",
                    "Check its name and this server's access, or restore it." + (advice(on: .lostKey) ?? "")
                        + moveRemedy)
            }
        }
        return nil
    }

    /// A failed handshake comes first.
    private func chain() -> Difference? {
        switch seen.served {
        case .other, .handshakeFailed, .notLoaded, .pending: return nil
        case .served, .unknown, .stopped, .unused: break
        }
        guard let flaw = seen.flaw else { return nil }
        // An import into the KMS does not reach every kind of site.
        let remedy = flaw.cause == .expired ? newCertificateRemedy : flaw.remedy
        return finding(.invalid, .data, "clients reject the chain: \(flaw.message)", remedy)
    }

    /// No step of sync repairs this.
    private func otherListener() -> Difference? {
        guard let fault = seen.listenerFault else { return nil }
        let cipher = "ECDHE-\(seen.installed?.isRSA == true ? "RSA" : "ECDSA")-AES128-GCM-SHA256"
        let ciphers = "Give \(site.server.text) ciphers for this type of key, such as \(cipher), and reload it."
        return (
            .notServed,
            CommandFailure(.unreachable, fault.cause, remedy: fault.isOfVersion ? ciphers : advice(on: .listener))
        )
    }

    private func store() -> Difference? {
        guard site.hasCombinedFile else { return nil }
        let place = site.store?.chainFile ?? "the KMS"
        switch seen.stored {
        case .unusable(let failure): return (.chainUnusable, failure)
        case .nothing where !site.needsStoredChain && !site.isSelfRenewed: return nil

        case .nothing:
            if let lost = seen.server?.lostChain(self) { return lost }
            let enabling = seen.disabledChain.map { "As the administrator, run `kmsctl key enable \($0.shellWord)`." }
            return finding(
                .chainUnusable, .notFound, "the key \"\(keyName)\" has no active certificate in \(place)",
                enabling ?? newCertificateRemedy)
        case .chain(let chain) where seen.isRevoked(chain):
            return finding(.chainUnusable, .data, "the certificate in \(place) is revoked", newCertificateRemedy)
        case .chain, .unknown: return nil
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

    private func fallback() -> Difference? { seen.fallbackGap.map { (.fallbackBehind, $0) } }

    private func stolenKey() -> Difference? {
        guard seen.hasStolenKey else { return nil }
        return (
            .stolenKey,
            CommandFailure(
                .data, "the replacement of its stolen key is unfinished",
                remedy: "As the administrator, run `kmsctl site rotate \(siteArgument) --compromised`.")
        )
    }

    private func formerKey() -> Difference? {
        guard seen.hasFormerKey else { return nil }
        let stolen = "If the key was stolen, add --compromised --again."
        let remedy =
            switch site.renewedBy {
            case .thisServer: "Run `kmsctl site rotate \(siteArgument)`. \(stolen)"
            case .manual: "As the administrator, run `kmsctl site rotate \(keyName.shellWord) --csr FILE`. \(stolen)"
            default: "On the renewer, run `kmsctl site rotate \(keyName.shellWord)`. \(stolen)"
            }
        return finding(
            .formerKey, .data, "the site has returned to a replaced key, because the KMS has lost the newer one", remedy
        )
    }

    package func lateness() -> Difference? {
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
        case .thisServer, .renewer(.some), .manual, .unknown: return nil
        case .renewer(nil):
            return finding(
                lackOfSchedule, .input, "its group has no renewer",
                "On the renewer's machine, run `kmsctl renewer setup --group GROUP --acme-email ADDRESS`.")
        case .server(let name):
            return finding(
                lackOfSchedule, .input, "\(name ?? "another server") renews it only for itself",
                "See \"Hand over to a renewer\" in self-renewal.md." + (advice(on: .ownRenewal) ?? ""))
        }
    }
}
