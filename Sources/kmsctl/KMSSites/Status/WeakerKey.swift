// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSRenewal
import KMSServing
import KMSSupport

/// A site whose key is weaker than the default of its family. That is no problem, so it is no `Finding`.
package struct WeakerKey: Encodable {
    package let site: String
    package let key: String
    package let key_type: String
    package let command: String

    /// - Parameter selector: what names only this certificate in a command.
    private init?(site: String, key: String, type: String?, selector: String, isBought: Bool) {
        guard let type, let wanted = TLSKeyType.replacing(weaker: type) else { return nil }
        self.site = site
        self.key = key
        key_type = type
        command = "kmsctl site rotate \(selector) --key-type \(wanted.rawValue)" + (isBought ? " --csr FILE" : "")
    }

    init?(_ row: FleetTable.Site) {
        guard row.effective_not_after != nil else { return nil }
        let renewal = row.renewal.flatMap(SiteRecord.Renewal.init) ?? .manual
        self.init(
            site: row.names.first ?? row.key, key: row.key, type: row.key_type, selector: row.key.shellWord,
            isBought: renewal == .manual)
    }

    init?(_ status: SiteStatus) {
        let site = status.site
        guard site.isManaged, !site.isFollower, let key = site.key, let chain = status.observation.installed,
            !chain.isPlaceholder
        else { return nil }
        let selector = site.isSelfRenewed ? site.name.shellWord + status.observation.option : key.shellWord
        let isBought =
            switch site.renewedBy {
            case .manual, .unknown: true
            case .thisServer, .renewer, .server: false
            }
        self.init(site: site.title, key: key, type: chain.keyKind?.name, selector: selector, isBought: isBought)
    }

    /// What status prints below its answers, with one example for each kind of command.
    package static func lines(_ keys: [WeakerKey]) -> [String] {
        let kinds = Dictionary(grouping: keys) { [$0.key_type, "\($0.command.hasSuffix("FILE"))"] }
        return kinds.values.sorted { $0[0].command < $1[0].command }.map { same in
            let titles = Output.firstFew(same.map(\.site).unique)
            return "Weaker than the default, with \(same[0].key_type): \(titles). To change "
                + "\(same.count > 1 ? "the first" : "that"), run `\(same[0].command)` where it is renewed."
        }
    }
}
