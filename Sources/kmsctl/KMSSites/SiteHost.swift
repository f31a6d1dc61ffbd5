// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSClient
import KMSNginx

/// The surroundings of this machine's sites: NGINX, the KMS, the CA and the clock.
package struct SiteHost {
    package var nginx: LocalNginx
    package let rules: CertificateRules
    /// Opens the session of a slot. Without it, the KMS is not asked.
    package var session: ((_ slot: String?) -> SharedSession)?
    /// The label of the slot that a site without one uses.
    var firstSlot: String?
    /// An adoption's `--chain-url`, before `sites.json` has it.
    var chainURL: String?
    /// With them, the second KMS is checked.
    package var connection: ConnectionOptions?
    package var acmeClient: (ACMESettings) -> any ACMEClient = { $0.lego }

    package init(_ nginx: LocalNginx, rules: CertificateRules) {
        self.nginx = nginx
        self.rules = rules
    }

    /// With `connection`, each slot uses the module's credential.
    package init(_ nginx: LocalNginx, _ connection: ConnectionOptions?) throws {
        self.init(nginx, rules: try CertificateRules())
        guard let connection else { return }
        session = { SharedSession(slot: $0, connection) }
        firstSlot = try? connection.asModule(slot: nil).target(for: .module).slot.label
        self.connection = connection
    }
}
