// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSModel
import KMSRenewal
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// Installs kmsd's renewed CA certificate. No server needs a reload: the module reads the file when the old one has expired.
///
/// A failure is only a warning, because the old certificate can be valid for three more years.
package enum CAUpdate {
    /// Updates the `ca_certs_file` of each slot of the module.
    package static func updateModule(isDryRun: Bool = false) {
        // The commands report a broken configuration themselves.
        for slot in (try? ModuleSettings.load())?.slots ?? [] {
            guard let renewed = RenewedCA(for: slot) else { continue }
            do {
                guard let path = slot.tls.authorityFile,
                    let text = try renewed.certificate.replacingPredecessor(
                        in: GivenFile(path: path).bytes, in: ToolContext.get())
                else { throw CommandFailure(.input, "it is not in a ca_certs_file in PEM format, as UTF-8") }
                if !isDryRun { try FileTransaction().write(text, to: path) }
                Output.note("\(isDryRun ? "would install" : "installed") kmsd's renewed CA certificate in \(path)")
                if isDryRun, renewed.oldExpiry < Timestamp.now {
                    Output.note("the installed one has expired, so only a sync without --dry-run can reach the KMS")
                }
            } catch {
                Output.note(
                    "warning: cannot replace the CA certificate of slot \"\(slot.label)\": \(CommandFailure(error).message)."
                        + " This copy is valid until \(renewed.oldExpiry.rfc3339). Replace it with kmsd's ca.pem")
            }
        }
    }

    /// Updates the CA certificate with which a renewer connects.
    package static func update(_ folder: RenewerFolder) throws {
        var settings: RenewerSettings = try folder.settings()
        guard settings.slot == nil else { return updateModule() }
        let proxy: ProxySettings = .fromEnvironment { [variables = settings.variables] in variables[$0] }
        guard try settings.connection.renewCA(proxy: proxy) else { return }
        _ = try folder.save(settings)
        Output.note("installed kmsd's renewed CA certificate for the renewer of \"\(settings.group)\"")
    }
}
