// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSRenewal
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// What `site rotate --key-type` decides before it changes anything.
package struct KeyTypeChange {
    package let type: TLSKeyType
    /// Whether the command means several certificates, and so leaves out those that are special.
    private let isForMany: Bool
    /// Whether it goes on although a server or the CA may not follow.
    private let isForced: Bool

    package init(to type: TLSKeyType, isForMany: Bool, isForced: Bool) {
        self.type = type
        self.isForMany = isForMany
        self.isForced = isForced
    }

    /// Returns the sentence that says why the site keeps its key, or nil if it gets a new one.
    ///
    /// - Throws: if the KMS, the CA or a server cannot follow.
    package func reasonToKeep(_ site: StoredSite, _ access: any RotationAccess) throws -> String? {
        let kms = try access.kms()
        let newest = try kms.newestKey(of: site)
        let current = try kms.version(ofKey: site.key, for: site.chain) ?? newest
        if current.has(type), newest.has(type) { return "\(site.title) already has the key type \(type.rawValue)." }
        let keeps = "\(site.title) keeps its \(current.kind?.name ?? "own") key \"\(site.key)\", because "
        if type.family != current.objType, access.hasTwin(site) {
            let cause = "it has a second certificate, and the two need different families"
            guard !isForMany else { return keeps + cause + "." }
            throw CommandFailure(.refused, "\(site.title): \(cause)", remedy: "Change only each key's size or curve.")
        }
        let command = "kmsctl site rotate \(site.key.shellWord) --key-type \(type.rawValue)"
        if access.pins(site, isImported: !kms.hasGenerated(newest)), isForMany || !isForced {
            let remedy = "If no client or TLSA record needs that key, run `\(command) --force`."
            guard isForMany else { throw CommandFailure(.refused, keeps + "it is pinned", remedy: remedy) }
            return keeps + "it is pinned. " + remedy
        }
        let isStronger = current.objType == .mldsa || current.ellipticCurve == .nistP521
        if isForMany, isStronger, type.family != .mldsa {
            return keeps + "it is stronger. To change it, run `\(command)`."
        }
        if type.family != current.objType { try kms.checkServesAllClients(type.family) }
        try checkOthers(of: site, with: current, access)
        return nil
    }

    private func checkOthers(of site: StoredSite, with key: Sobject, _ access: any RotationAccess) throws {
        let kms = try access.kms()
        let servers = try access.servers(of: site)
        var obstacle = KeyTypeRule(replacing: key, in: kms).obstacle(to: type, among: servers ?? [])
        if try kms.servings(ofKey: site.key)?.contains(where: { $0.site.hasFallback == true }) == true {
            obstacle = CommandFailure(
                .refused, "\(site.title) has a fallback KMS, and a copy in OpenBao or Vault cannot change its type",
                remedy: "There, it would need `kmsctl key copy --to-name` after each rotation.")
        }
        if type.family == .mldsa, let record = site.record, record.issuer == nil, record.renewal != .manual {
            obstacle = CommandFailure(
                .input, "no public CA certifies an ML-DSA key for NGINX",
                remedy: "Give the site a CA in the KMS first, with `kmsctl site add --issuer`.")
        }
        if var obstacle, !isForced {
            obstacle.message += "; nothing was changed"
            obstacle.remedy = (obstacle.remedy ?? "") + " To change the key in any case, add --force."
            throw obstacle
        }
        if servers == nil {
            Output.noteOnce("this KMS has no reports, so check that each server's ciphers and policy fit the new key")
        }
    }
}
