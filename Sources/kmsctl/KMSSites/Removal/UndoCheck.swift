// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSRenewal
import KMSServing
import KMSSupport

/// Whether sites can return to their original files.
struct UndoCheck {
    let nginx: LocalNginx
    let sites: [SiteList.Entry]

    static var newKeyRemedy: String {
        "give the site a new key file, as with `certbot --nginx -d NAME --cert-name NEW`, and repeat this command"
    }

    /// Refuses to return to a revoked certificate, and returns a warning for each key that has been replaced.
    func checkCertificates(_ all: [InstalledSite], _ chosen: Set<String>) throws -> [String] {
        var warnings: [String] = []
        for site in all {
            guard let entry = site.entry, chosen.contains(entry.name) else { continue }
            let current = try? CertificateChain(file: site.certificateFile)
            let originals = entry.edits.filter { !$0.isOfKey }.map(\.source).unique
            for file in originals.isEmpty ? [site.certificateFile] : originals {
                guard let old = try? CertificateChain(file: file) else { continue }
                let hasSameKey = current.map { $0.publicKeyInfo == old.publicKeyInfo } ?? true
                guard try !site.renewalState.isRevoked(old) else {
                    throw CommandFailure(
                        .refused, "\(file) is revoked (serial \(old.serial)), so nothing was changed",
                        remedy: hasSameKey && current?.der != old.der
                            ? "Copy the certificates from \(site.certificateFile) into it."
                            : "Put a new key and its certificate into the site's original files.")
                }
                guard hasSameKey || !entry.hadEngineKey else {
                    throw CommandFailure(
                        .input, "\(file) is for a key that a rotation has replaced, so nothing was changed",
                        remedy: exportRemedy(for: entry, to: file))
                }
                let keys = entry.originalKeys
                guard keys.isEmpty || keys.contains(nil) || keys.contains(old.publicKeyInfo) else {
                    throw CommandFailure(
                        .input, "\(file) is not a certificate for the original key file, so nothing was changed",
                        remedy: "Put a matching key and certificate into the site's original files.")
                }
                if !hasSameKey, try old.publicKeyInfo.sha256 == entry.publicKey {
                    warnings.append("Warning: \(site.title) returns to a key that a rotation has replaced.")
                    warnings.append("If that key was compromised, do not go on: \(Self.newKeyRemedy).")
                }
            }
        }
        return warnings
    }

    /// Refuses to return to a file that is gone, or whose certificate no longer serves the site.
    func checkSource(of edit: SiteList.Edit) throws {
        guard edit.hasSource else {
            throw CommandFailure(
                .input, "\(edit.source) is gone, so nothing was changed",
                remedy: edit.isOfKey || edit.digest != nil
                    ? "The KMS does not export the key, so \(Self.newKeyRemedy). Restore it from a backup only if no rotation has replaced it."
                        + (sites.count > 1 ? " To undo only other sites, name them with --site." : "")
                    : "Restore it, or copy the certificates from \(nginx.file(edit.target)) into it.")
        }
        guard edit.directive == "ssl_certificate", let old = try? CertificateChain(file: edit.source),
            let current = try? CertificateChain(file: nginx.file(edit.target)),
            old.der != current.der,
            old.expiry < Timestamp.now.seconds || !current.names.notCovered(by: old.names).isEmpty
        else { return }
        var remedy =
            "Put a valid certificate for the old key there. If the site no longer needs a name, run `kmsctl site renew SITE --drop NAME` instead."
        if let site = sites.first(where: { $0.hadEngineKey && $0.files.contains(edit.target) }) {
            remedy = exportRemedy(for: site, to: edit.source)
        } else if old.publicKeyInfo == current.publicKeyInfo {
            remedy = "Copy the certificates from \(nginx.file(edit.target)) into it."
        }
        throw CommandFailure(
            .input,
            "\(edit.source) \(old.expiry < Timestamp.now.seconds ? "has expired" : "lacks " + current.names.notCovered(by: old.names).text), so nothing was changed",
            remedy: remedy)
    }

    private func exportRemedy(for site: SiteList.Entry, to file: String) -> String {
        "Run `kmsctl cert export --site \(site.name.shellWord)\(nginx.option) --output \(file.shellWord)`, and repeat this command."
    }
}
