// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSClient
import KMSRenewal

/// How a machine reaches the KMS and the CA, and its clock.
package struct MachineSettings {
    package let rules: CertificateRules
    /// Opens the session of a slot. Without it, the KMS is not asked.
    package var session: ((_ slot: String?) -> SharedSession)?
    /// The label of the slot that a site without one uses.
    package var firstSlot: String?

    /// With them, the second KMS is checked.
    package var connection: ConnectionOptions?
    package var acmeClient: (ACMESettings) -> any Issuer = { $0.lego }

    /// How long a stopped server has to come back before that is reported.
    package var restartSeconds: Int = 0

    package init(rules: CertificateRules) { self.rules = rules }

    /// With `connection`, each slot uses the module's credential.
    package init(_ connection: ConnectionOptions?) throws {
        self.init(rules: try CertificateRules())
        restartSeconds = 5
        guard let connection else { return }
        session = { SharedSession(slot: $0, connection) }
        firstSlot = try? connection.asModule(slot: nil).target(for: .module).slot.label
        self.connection = connection
    }
}
