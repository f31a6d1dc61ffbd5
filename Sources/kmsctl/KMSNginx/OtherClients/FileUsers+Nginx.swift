// SPDX-License-Identifier: Apache-2.0
import KMSServing

extension FileUsers {
    /// Also searches NGINX's files as text, because Lua code and the values of a `map` can name files too.
    ///
    /// - Parameter edited: directives that are about to name another file.
    package init(
        _ local: LocalNginx, of files: [String], except edited: Set<NginxDirective> = [], ignoring paths: [String] = []
    ) {
        let nginx = local.configuration
        let texts = { () -> [String: [UInt8]] in
            // NGINX finds a certificate's issuer in the chain, so an outdated copy of that does no harm.
            let trusted = edited.isEmpty ? [] : nginx.directives.filter { $0.name == "ssl_trusted_certificate" }
            var texts = nginx.contents
            for directive in trusted + edited {
                for index in directive.ranges.joined() where index < texts[directive.file]?.count ?? 0 {
                    texts[directive.file]?[index] = UInt8(ascii: " ")
                }
            }
            return texts
        }
        self.init(of: files, below: local.searchRoot, own: (local.home, texts), ignoring: paths)
    }
}
