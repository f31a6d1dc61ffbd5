// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSNginx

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
        // Only root can read this machine's sites. Other users get what the KMS knows.
        let local = try? LocalNginx.ifReadable().map { try Inventory($0).sites }
        if let site = local?.first(where: { $0.isManaged && $0.key == name }) {
            return (site.certificateFile, site.keyFile)
        }
        guard storesChains, (try? chain(ofKey: name))?.notes.site != nil else { return nil }
        let file = "/etc/nginx/kms/\(name).pem"
        return (file, file)
    }
}
