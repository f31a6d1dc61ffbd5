// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import KMSRenewal
import KMSSupport
import OpenSSLCrypto

/// `kmsctl site rotate NAME --key NEW`: moves an adopted site to a key with another name.
///
/// The site's file changes only when the new key has a certificate. Until then, its server runs and starts with the old one.
package struct KeyMove {
    package let key: String

    package init(to key: String) { self.key = key }

    package static var unmanagedRemedy: String {
        "Name the new key where the site's file is deployed, or adopt the site first."
    }

    /// Fails unless this server can sign for the one site with the key.
    package func check(_ sites: [InstalledSite], _ observer: Observer) throws {
        guard let site = sites.first, sites.count == 1 else {
            throw CommandFailure(
                .input, "--key needs a site with one certificate",
                remedy: "Give --site one of these: \(Output.firstFew(sites.map(\.name))).")
        }
        if let remedy = observer.machine.server(of: site)?.alternative(toMoving: site) {
            throw CommandFailure(.input, "sync cannot move \(site.title) to another key", remedy: remedy)
        }
        guard let kms = try observer.slot(of: site)?.kms() else { return }
        let found: Sobject = try kms.signingKey(key)
        guard kms.name(of: found) == key else {
            throw CommandFailure(.input, "\"\(key)\" is not the key's name", remedy: "Use \(kms.name(of: found)).")
        }
        try kms.checkServesAllClients(found.objType)
        try kms.testSignature(with: found)
    }

    /// The site as sync observes it.
    func applied(to site: InstalledSite) -> InstalledSite {
        var site: InstalledSite = site
        site.key = key
        return site
    }

    /// The site needs a certificate from its operator.
    func checkCertified(_ status: SiteStatus) throws {
        let seen: Observation = status.observation
        let site: InstalledSite = status.site
        let chains: [CertificateChain?] = [seen.installed, seen.newOriginal?.chain, seen.followedChain(of: site)]
        guard let newest = seen.keys?.newest,
            !chains.contains(where: { $0?.publicKeyInfo == newest })
        else { return }
        if case .unusable(let failure) = seen.original { throw failure }
        throw CommandFailure(
            .notFound, "the key \"\(key)\" has no certificate for \(site.title) yet",
            remedy: Self.requestAdvice(key: key, names: seen.installed?.names ?? [], file: site.originalFile)
                + " Then repeat this command.")
    }

    package static func requestAdvice(key: String, names: [AlternativeName], file original: String?) -> String {
        let domains: String = names.map { " --domain " + $0.text.shellWord }.joined()
        let file: String = original ?? "the site's original certificate file"
        return
            "Send the output of `kmsctl cert request \(key.shellWord)\(domains)` to the CA, and save the chain as \(file)."
    }

}

extension KeyManager {
    package func checkServesAllClients(_ type: ObjectType?) throws {
        guard type == .rsa, hasFixedAlgorithms else { return }
        throw CommandFailure(
            .refused, "this KMS limits an RSA key to one padding, which some clients lack",
            remedy: "Use an EC key, or follow manual-setup.md.")
    }
}
