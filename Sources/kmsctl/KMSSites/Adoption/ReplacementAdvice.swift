// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx

/// How to replace the keys that an adoption has taken from a disk, with the KMS in use.
struct ReplacementAdvice {
    let items: [AdoptionPlan.Item]
    let nginx: LocalNginx
    let hasRenewer: Bool
    let rotatesKeys: Bool
    /// The keys whose chain the KMS has refused, so that `site` commands find no site.
    let unstored: Set<String>

    var lines: [String] {
        // The server that publishes a chain replaces its key.
        let fromDisk: [AdoptionPlan.Item] = items.filter { item in
            item.followed == nil && item.site.chainURL == nil && item.members.contains { $0.pair.key.content != nil }
        }
        let stored: [AdoptionPlan.Item] = fromDisk.filter {
            hasRenewer && $0.site.record != nil && $0.hasOneCertificate && !unstored.contains($0.site.key)
        }
        guard stored.isEmpty else { return inGroup(stored.map(\.site)) }
        guard let item = fromDisk.first(where: { $0.site.renewal != nil }) ?? fromDisk.first else { return [] }
        let (command, next): (String, [String]) = rotatesKeys ? rotation(of: item.site) : move(of: item)
        let others: [String] = fromDisk.map(\.site.key).unique.filter { $0 != item.site.key }
        let first: String =
            "Next, replace each key, because it has been on a disk. As the administrator, run: \(command)"
        return [first]
            + (next + (others.isEmpty ? [] : ["Repeat that for \(Output.firstFew(others))."])).map { "  " + $0 }
    }

    private func inGroup(_ sites: [SiteList.Entry]) -> [String] {
        let renewed: String? = sites.first(where: \.isRenewedByGroup).map {
            "  On the renewer: kmsctl site rotate \($0.key.shellWord)"
        }
        let bought: String? = sites.first { !$0.isRenewedByGroup }.map {
            "  Without ACME, as the administrator: kmsctl site rotate \($0.key.shellWord) --csr \(($0.key + ".csr").shellWord)"
        }
        return ["Next, when all servers are adopted, replace each key, because it has been on a disk."]
            + [renewed, bought].compactMap(\.self)
    }

    private func rotation(of site: SiteList.Entry) -> (String, [String]) {
        let next: String =
            site.renewal == nil
            ? "Then see \"Use a bought certificate\" in nginx.md." : "The next sync then obtains its certificate."
        return ("kmsctl key rotate \(site.key.shellWord)", [next])
    }

    private func move(of item: AdoptionPlan.Item) -> (String, [String]) {
        let site: SiteList.Entry = item.site
        let name: String = "\(site.key)-\(Timestamp.now.description.prefix(8))"
        let command: String = "kmsctl key generate \(name.shellWord) \(Self.typeOptions(of: item.key))"
        guard item.isCombined else {
            return (command, ["Then obtain its certificates, and follow manual-setup.md."])
        }
        let request: [String] =
            site.renewal == nil ? [KeyMove.requestAdvice(key: name, names: item.chain.names, edits: site.edits)] : []
        let sync: String = "kmsctl nginx sync --site \(site.name.shellWord) --key \(name.shellWord)\(nginx.option)"
        return (command, request + ["Then run here: \(sync)"])
    }

    private static func typeOptions(of key: Sobject?) -> String {
        switch key?.ellipticCurve {
        case nil: "--type rsa --size \(key?.keySize ?? 2_048)"
        case .nistP256?: "--type ec"
        case let curve? where curve.family == .weierstrass: "--type ec --curve \(curve.rawValue)"
        case let curve?: "--type \(curve.rawValue.lowercased())"
        }
    }
}
