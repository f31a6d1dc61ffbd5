// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSSupport
import OpenSSLCrypto

/// `kmsctl site rotate NAME --key NEW`: moves an adopted site to a key with another name.
///
/// The site's file changes only when the new key has a certificate. Until then, NGINX serves and starts with the old one.
struct KeyMove {
    let key: String

    /// Fails unless this server can sign for the one site with the key.
    func check(_ sites: [Site], _ observer: Observer) throws {
        guard let site = sites.first, sites.count == 1 else {
            throw CommandFailure(
                .input, "--key needs a site with one certificate",
                remedy: "Give --site one of these: \(Output.firstFew(sites.map(\.name))).")
        }
        try Self.checkMovable(site)
        guard let kms = try observer.slot(of: site)?.kms() else { return }
        let found: Sobject = try kms.signingKey(key)
        guard kms.name(of: found) == key else {
            throw CommandFailure(.input, "\"\(key)\" is not the key's name", remedy: "Use \(kms.name(of: found)).")
        }
        try kms.checkServesAllClients(found.objType)
        try kms.testSignature(with: found)
    }

    private static func checkMovable(_ site: Site) throws {
        let remedy: String
        switch site.entry {
        case _ where site.followsURL: remedy = "Move it on the server that publishes its chain. This one then follows."
        case let entry? where entry.isRenewedByGroup: remedy = "Run `kmsctl site rotate \(entry.key.shellWord)`."
        case .some where site.hasCombinedFile: return
        case .some: remedy = "Give its certificate a key line of its own, and adopt it with --site."
        case nil: remedy = "Name the new key where the site's file is deployed, or adopt the site first."
        }
        throw CommandFailure(.input, "sync cannot move \(site.title) to another key", remedy: remedy)
    }

    /// The site as sync observes it. A renewal names the new key in the chain file instead.
    func applied(to site: Site) -> Site {
        var site: Site = site
        if !site.isRenewedBySync { site.key = key }
        return site
    }

    /// A site that sync does not renew needs a certificate from its operator.
    func checkCertified(_ status: SiteStatus) throws {
        let seen: Observation = status.observation
        let site: Site = status.site
        let chains: [CertificateChain?] = [seen.installed, seen.newOriginal?.chain, seen.followedChain(of: site)]
        guard !site.isRenewedBySync, let newest = seen.keys?.newest,
            !chains.contains(where: { $0?.publicKeyInfo == newest })
        else { return }
        if case .unusable(let failure) = seen.original { throw failure }
        throw CommandFailure(
            .notFound, "the key \"\(key)\" has no certificate for \(site.title) yet",
            remedy: Self.requestAdvice(key: key, names: seen.installed?.names ?? [], edits: site.originalEdits)
                + " Then repeat this command.")
    }

    static func requestAdvice(key: String, names: [AlternativeName], edits: [SiteList.Edit]) -> String {
        let domains: String = names.map { " --domain " + $0.text.shellWord }.joined()
        let file: String = edits.last { !$0.isOfKey }?.source ?? "the site's original certificate file"
        return
            "Send the output of `kmsctl cert request \(key.shellWord)\(domains)` to the CA, and save the chain as \(file)."
    }

    /// Writes the new key of each site that serves it into `sites.json`, and returns those sites' old keys by their names.
    static func record(_ statuses: [SiteStatus], _ nginx: LocalNginx) throws -> [String: String] {
        let moved: [SiteStatus] = statuses.filter { status in
            guard let entry = status.site.entry, let name = status.observation.keyName else { return false }
            return name != entry.key && name == status.observation.installedKeyName
        }
        guard !moved.isEmpty else { return [:] }
        var list: SiteList = try SiteList(nginx)
        let positions: [String: Int] = Dictionary(zip(list.sites.map(\.name), 0...)) { first, _ in first }
        var oldKeys: [String: String] = [:]
        for status in moved {
            guard let index = positions[status.site.name], let name = status.observation.keyName else { continue }
            oldKeys[status.site.name] = list.sites[index].key
            list.sites[index].key = name
            if status.site.isRenewedBySync { try status.site.renewalState.forget() }
        }
        try list.save(nginx, in: Transaction(nginx.server))
        return oldKeys
    }
}

extension KeyManager {
    func checkServesAllClients(_ type: ObjectType?) throws {
        guard type == .rsa, hasFixedAlgorithms else { return }
        throw CommandFailure(
            .refused, "this KMS limits an RSA key to one padding, which some clients lack",
            remedy: "Use an EC key, or follow manual-setup.md.")
    }
}
