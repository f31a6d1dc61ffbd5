// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// How to replace the keys that an adoption has taken from a disk, with the KMS in use.
enum ReplacementAdvice {
    /// `site rotate` replaces the keys of a group's sites. These are examples of each kind of site.
    case inGroup(renewedKey: String?, boughtKey: String?)
    /// The KMS adds a version to the key. The first site is the example for the other keys.
    case rotation(SiteList.Entry, otherKeys: [String])
    /// The KMS cannot rotate a key, so the site moves to a new one.
    case move(AdoptionPlan.Item, newKey: String, otherKeys: [String])

    /// Returns nil if no key needs to be replaced from here.
    ///
    /// - Parameter unstored: the keys whose chain the KMS has refused, so that `site` commands find no site.
    init?(for items: [AdoptionPlan.Item], hasRenewer: Bool, rotatesKeys: Bool, unstored: Set<String>, today: Timestamp)
    {
        let fromDisk = items.filter(\.keepsKeyFromDisk)
        let stored = fromDisk.filter {
            $0.site.record != nil && $0.hasOneCertificate && !unstored.contains($0.site.key)
        }
        if hasRenewer, !stored.isEmpty {
            let sites = stored.map(\.site)
            self = .inGroup(
                renewedKey: sites.first(where: \.isRenewedByGroup)?.key,
                boughtKey: sites.first { !$0.isRenewedByGroup }?.key)
            return
        }
        guard let example = fromDisk.first(where: { $0.site.renewal != nil }) ?? fromDisk.first else { return nil }
        let otherKeys = fromDisk.map(\.site.key).unique.filter { $0 != example.site.key }
        if rotatesKeys {
            self = .rotation(example.site, otherKeys: otherKeys)
        } else {
            self = .move(example, newKey: "\(example.site.key)-\(today.description.prefix(8))", otherKeys: otherKeys)
        }
    }
}

extension AdoptionPlan.Item {
    /// Whether the site goes on with a key that was in a file here. The server that publishes a chain replaces its key.
    fileprivate var keepsKeyFromDisk: Bool {
        followed == nil && site.chainURL == nil && members.contains { $0.pair.key.content != nil }
    }
}

// MARK: Sentences

extension ReplacementAdvice {
    /// - Parameter nginxOption: what a command needs to select this NGINX.
    func lines(nginxOption: String) -> [String] {
        switch self {
        case .inGroup(let renewedKey, let boughtKey):
            var lines = ["Next, when all servers are adopted, replace each key, because it has been on a disk."]
            if let key = renewedKey { lines.append("  On the renewer: kmsctl site rotate \(key.shellWord)") }
            if let key = boughtKey {
                lines.append(
                    "  Without ACME, as the administrator: kmsctl site rotate \(key.shellWord) --csr \((key + ".csr").shellWord)"
                )
            }
            return lines
        case .rotation(let site, let otherKeys):
            let next =
                site.renewal == nil
                ? "Then see \"Use a bought certificate\" in nginx.md." : "The next sync then obtains its certificate."
            return Self.lines("kmsctl key rotate \(site.key.shellWord)", then: [next], otherKeys)
        case .move(let item, let newKey, let otherKeys):
            let command = "kmsctl key generate \(newKey.shellWord) \(Self.typeOptions(of: item.key))"
            return Self.lines(command, then: Self.steps(moving: item, to: newKey, nginxOption), otherKeys)
        }
    }

    private static func lines(_ command: String, then steps: [String], _ otherKeys: [String]) -> [String] {
        var lines = ["Next, replace each key, because it has been on a disk. As the administrator, run: \(command)"]
        lines += steps.map { "  " + $0 }
        if !otherKeys.isEmpty { lines.append("  Repeat that for \(Output.firstFew(otherKeys)).") }
        return lines
    }

    private static func steps(moving item: AdoptionPlan.Item, to key: String, _ nginxOption: String) -> [String] {
        guard item.isCombined else { return ["Then obtain its certificates, and follow manual-setup.md."] }
        let site = item.site
        let sync = "Then run here: kmsctl site rotate \(site.name.shellWord) --key \(key.shellWord)\(nginxOption)"
        guard site.renewal == nil else { return [sync] }
        return [
            KeyMove.requestAdvice(key: key, names: item.chain.names, file: site.edits.last { !$0.isOfKey }?.source),
            sync,
        ]
    }

    private static func typeOptions(of key: Sobject?) -> String {
        switch key?.ellipticCurve {
        case nil: "--type rsa --size \(max(key?.keySize ?? 0, TLSKeyType.defaultRSA.kind.bits))"
        case .nistP256?, .nistP384?: "--type ec"
        case let curve? where curve.family == .weierstrass: "--type ec --curve \(curve.rawValue)"
        case let curve?: "--type \(curve.rawValue.lowercased())"
        }
    }
}
