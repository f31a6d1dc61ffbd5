// SPDX-License-Identifier: Apache-2.0
import KMSServing

/// What the probes have seen of NGINX, beyond its single sites. A probe that has not run leaves its facts empty.
package struct NginxFacts {
    /// The site's file has a new certificate, but NGINX serves one with this validity.
    package typealias UnloadedCertificate = (site: String, served: ClosedRange<Int64>)

    package var missingModule: (configuration: String, remedy: String)?
    /// The command that adds the file which would replace a removed NGINX module.
    package var providerFileRepair: String?
    /// The module's settings, if the running NGINX has read other ones.
    package var changedSettings: ChangedSettings?
    /// The credential's file, if it has changed since NGINX's last reload, and the workers cannot read it themselves.
    package var changedCredentialFile: String?
    /// The same file, if only its name, owner or mode is known to have changed.
    package var touchedCredentialFile: String?
    /// The addresses of `listen` lines on which another program listens.
    package var takenAddresses: [String] = []
    /// A configuration file that was written after the last reload.
    package var unloadedFile: String?
    package var unloadedCertificates: [UnloadedCertificate] = []
    /// The addresses with a site's port on which only other blocks listen.
    package var missedAddresses: [(site: String, address: String)] = []
    package var unreadableTokenFiles: [(path: String, worker: String)] = []
    package var certificatesWithoutClientAuth: [(directive: String, path: String)] = []
    package var staplingFiles: [(path: String, certificate: String, fits: Bool, isCertificateReplaced: Bool)] = []

    package init() {}
}
