// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSRenewal
import KMSSupport
import OpenSSLCrypto

/// The plan in a group with a renewer.
extension RenewalPlanner {
    /// Whether a program renews the certificate, or the operator asks for that.
    func needsRenewer(_ group: CertificateGroup, _ client: OtherACMEClient?, current: SiteRenewal?) -> Bool {
        let isAsked = options.acmeServer != nil && !options.sites.isEmpty
        let renewal = stored.site(for: group)?.record?.renewal
        let isAdoptedAsBought = renewal == .manual && !group.hasKeyFile
        let seemsAutomatic = group.chain.seemsToRenewAutomatically && !isAdoptedAsBought
        return client != nil || current != nil || isAsked || renewal == .renewer || seemsAutomatic
    }

    /// - Parameter current: this server's own renewal, which the renewer takes over.
    func record(
        for group: CertificateGroup, _ client: OtherACMEClient?, current: SiteRenewal?, at renewer: RenewerRecord
    )
        throws -> SiteRecord
    {
        let record =
            try stored.site(for: group).map(Self.record(of:)) ?? newRecord(for: group, client, current, renewer)
        guard !record.usesHTTPChallenge || challenge.listens(on: renewer.httpPort) else {
            throw HTTPChallenge.lackOfListener(on: renewer.httpPort, .refused)
        }
        return record
    }

    private static func record(of site: StoredSite) throws -> SiteRecord {
        if let record = site.record, record.renewal == .renewer { return record }
        if let record = site.record, record.renewal == .server {
            let server = record.adoptedBy?.shellWord ?? "NAME"
            throw CommandFailure(
                .refused, "the server \(server) still renews the site \"\(site.key)\" by itself",
                remedy: "Hand it over: repeat `kmsctl server add \(server)`, and adopt that server with the new file.")
        }
        throw CommandFailure(
            .refused, "the KMS has the site \"\(site.key)\" as one that the renewer does not renew",
            remedy:
                "To change that, run `kmsctl site add \(site.title.shellWord) --challenge http` as the administrator, and adopt it again."
        )
    }

    private func newRecord(
        for group: CertificateGroup, _ client: OtherACMEClient?, _ current: SiteRenewal?, _ renewer: RenewerRecord
    ) throws -> SiteRecord {
        try checkRenewable(group)
        guard !group.sharesKey else {
            throw CommandFailure(
                .refused, "another certificate has the same key, and the KMS stores one chain for a key",
                remedy: "Give each certificate its own key first.")
        }
        let ownOptions = try LegoOptions(current?.legoOptions ?? [])
        let needsDNS = needsOtherChallenge(group, client) || ownOptions.provider != nil
        guard renewer.usesDNS || !needsDNS else {
            throw CommandFailure(
                .refused, "its renewal needs another challenge than HTTP, and the renewer has no DNS provider",
                remedy: "Repeat `kmsctl renewer setup` on \(renewer.host) with: -- --dns PROVIDER.")
        }
        let hasUsedHTTP = (client != nil || current != nil) && challenge.listens(on: renewer.httpPort)
        var record = SiteRecord(.renewer)
        record.acmeServer = try acmeServer(of: group, client, current: current)
        record.needsDNS = needsDNS || (renewer.usesDNS && !hasUsedHTTP) ? true : nil
        if let client, record.acmeServer == client.server {
            record.preferences = client.preferences
        } else if let inherited = current?.inherited, record.acmeServer == current?.server {
            record.preferences = inherited.preferences
        }
        record.preferences.keepsKeyType = (client?.preferences ?? current?.inherited?.preferences)?.keepsKeyType
        return record
    }

    /// The sentences for the plan.
    func details(of record: SiteRecord, _ group: CertificateGroup, at renewer: RenewerRecord) -> [String] {
        if let issuer = record.issuer {
            return ["The renewer on \(renewer.host) renews it with the CA \(issuer.name)."]
        }
        let challenge = record.usesHTTPChallenge ? "HTTP" : "DNS"
        let renewal =
            "The renewer on \(renewer.host) renews \(group.chain.names.text) at \(record.acmeServer ?? renewer.acmeServer), with \(challenge) challenges and its own ACME account."
        return [renewal] + record.preferences.details + [futureOfKey(of: group, at: renewer)].compactMap(\.self)
    }

    private func futureOfKey(of group: CertificateGroup, at renewer: RenewerRecord) -> String? {
        guard !stored.hasGeneratedKey(for: group.chain) else { return nil }
        let site = stored.site(for: group)
        guard site == nil || site?.chain.publicKeyInfo == group.chain.publicKeyInfo else { return nil }
        let option = "`kmsctl renewer setup --imported-keys`"
        switch renewer.keyPolicy.choice(forKey: site?.key ?? "") {
        case .keep: return "Its renewals keep the key."
        case .automatic where stored.hasFallback:
            return "Warning: its renewals keep an imported key, until the administrator decides with \(option)."
        case .automatic, .replace:
            return
                "Its first renewal replaces an imported key. Earlier backups and a standby lack the new one. For a pinned key, see \(option)."
        }
    }
}
