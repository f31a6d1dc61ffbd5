// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSChains
import KMSFleet
import KMSModel
import KMSSupport

extension KeyManager {
    /// Names the servers that use these keys, or might.
    ///
    /// It never fails, because an incident must not wait for reports.
    package func noteServers(of targets: [KeyTarget]) {
        let known = KnownServers()
        targets.compactMap { serversNotice(of: $0, known) }.forEach(Output.note)
    }

    private func serversNotice(of target: KeyTarget, _ known: KnownServers) -> String? {
        guard storesChains, (try? target.object ?? existing(target.id))?.isPrivateKey == true else { return nil }
        switch try? use(of: target, known) {
        case .used(let users):
            return
                "these servers still use \"\(target.name)\", and their handshakes will fail: \(Output.firstFew(users))"
                + ". Without the NGINX module, a missing key also keeps NGINX from starting"
        case .unknown(let cause): return "servers may still use \"\(target.name)\": \(cause)"
        case .unused, .neverReported, nil: return nil
        }
    }
}

extension AdminClient {
    /// What one host has reported for each site.
    package func servings(of server: FleetTable.Server) throws -> [FleetTable.Serving] {
        guard let host = server.host else { return [] }
        let query: String = "?app_id=\(Self.escaped(server.app_id))&host=\(Self.escaped(host))"
        return try get(
            FleetTable.servingsPath + query, doing: "reading the server's report", as: [FleetTable.Serving].self)
    }
}

extension FleetTable.Serving {
    /// The server's name, with its host if that says more.
    package var title: String { host == server || host.hasPrefix(server + ".") ? server : "\(server) (\(host))" }
}

extension KeyManager {
    /// What follows the rotation of a site's key; nil if the key is no site.
    package func stepsAfterRotation(ofKey name: String) -> String? {
        let record: SiteRecord? = storesChains ? (try? chain(ofKey: name))?.notes.site : nil
        let servings: [FleetTable.Serving] = (try? servings(ofKey: name)) ?? []
        guard record != nil || !servings.isEmpty else { return nil }
        let key: String = name.shellWord
        let next: String =
            switch record?.renewal {
            case .renewer?: "The renewer orders that at its next run, and each server follows at its next sync."
            case .server?: "\(record?.adoptedBy ?? "Its server") orders that at its next sync."
            case nil where servings.allSatisfy({ $0.site.hasOwnCertificate == true }):
                "`kmsctl nginx status` on \(Output.firstFew(servings.map(\.title).unique)) shows the next step."
            case .manual?, nil:
                "Give your CA the output of `kmsctl cert request \(key)`, and store the certificate with"
                    + " `kmsctl cert import --site \(key) --file FILE`. Each server follows at its next sync."
            }
        return "the site uses the old key until the new one has a certificate. \(next)"
            + " Keep the old key until `kmsctl site list \(key)` shows the new certificate on every server"
    }
}
