// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSSupport
import OpenSSLCrypto

/// The OCSP response that a block staples from `ssl_stapling_file`, whatever its certificate is.
package struct StaplingFile {
    package let path: String

    package static var remedy: String {
        "Remove ssl_stapling_file, so that NGINX fetches the response itself."
            + " Or update the file and reload NGINX after each new certificate."
    }

    /// Returns nil unless the block has or inherits the directive, and stapling is on.
    package init?(of site: NginxSite, in nginx: NginxConfiguration) {
        self.init(of: nginx.blocks[site.block], in: nginx)
    }

    package init?(of block: NginxConfiguration.Block, in nginx: NginxConfiguration) {
        guard nginx.values(of: "ssl_stapling", in: block).last?.lowercased() == "on",
            let value = nginx.values(of: "ssl_stapling_file", in: block).last, !value.isEmpty
        else { return nil }
        path = nginx.resolve(value)
    }

    /// Whether the response is for this certificate; nil if the file is unreadable.
    package func isFor(_ chain: CertificateChain) -> Bool? {
        guard let bytes = try? GivenFile(path: path).bytes, let context = try? ToolContext.get() else { return nil }
        return OCSPResponse(der: bytes, in: context)?.isAbout(chain.leaf) == true
    }
}
