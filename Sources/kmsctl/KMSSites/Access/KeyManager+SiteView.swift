// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSNginx
import KMSServing

extension KeyManager {
    /// The view of a key. If it belongs to a site, on this machine or in the KMS, the view has that site's lines.
    package func viewWithSite(_ key: Sobject) -> KeyView {
        var view = view(key)
        guard view.isPrivate, let files = siteFiles(ofKey: name(of: key)) else { return view }
        view.setSite(
            certificateFile: NginxDirective.quoted(files.certificate), keyFile: NginxDirective.quoted(files.key))
        return view
    }

    private func siteFiles(ofKey name: String) -> (certificate: String, key: String)? {
        if let site = InstalledSite.onThisMachine(withKey: name).first {
            return (site.certificateFile, site.keyFile)
        }
        guard storesChains, (try? chain(ofKey: name))?.notes.site != nil else { return nil }
        let file = "/etc/nginx/kms/\(name).pem"
        return (file, file)
    }
}

extension InstalledSite {
    /// The managed sites of the default NGINX. Only root can read them, so other users find none.
    static func onThisMachine(withKey name: String) -> [InstalledSite] {
        let all = try? LocalNginx.ifReadable().map { try Inventory($0).sites }
        return all?.filter { $0.isManaged && $0.key == name } ?? []
    }

    /// Whether this machine serves a later certificate of its own than the key's stored chain.
    package static func hasReplaced(_ stored: CertificateChain, ofKey name: String) -> Bool {
        onThisMachine(withKey: name).contains { site in
            guard site.hasOwnCertificate, let own = try? CertificateChain(file: site.certificateFile) else {
                return false
            }
            return site.isSelfRenewed || own.isNewer(than: stored)
        }
    }
}
