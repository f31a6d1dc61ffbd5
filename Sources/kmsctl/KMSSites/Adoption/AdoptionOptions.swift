// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import KMSRenewal

/// The operator's choices for `kmsctl nginx adopt`.
package struct AdoptionOptions {
    package var sites: [String] = []
    package var exceptions: [String] = []
    package var acceptsLoss: Bool = false
    package var acceptsNoRenewal: Bool = false
    /// Released scripts repeat an adoption, so an engine's line changes only on request.
    package var takesEngineKeys: Bool = false
    /// Whether a skipped site is no reason for another run.
    package var allowsSkips: Bool = false
    package var checksSELinux: Bool = true
    package var email: String?
    package var acmeServer: String?
    package var httpPort: UInt16 = 80
    package var legoOptions: [String] = []
    package var stateDirectory: String = RenewalState.defaultDirectory
    package var usesTimer: Bool = true
    /// The folder in which another server publishes its chain files. Nil keeps the saved one, and empty removes it.
    package var chainURL: String?

    package init() {}

    package static var missingEmail: any Error {
        ValidationError(
            "Renewal needs --acme-email. Otherwise omit --acme-server, --http-port, --state and lego's options."
                + " In a group with a renewer, adopt takes only --acme-server, and `kmsctl renewer setup` the others.")
    }
}
