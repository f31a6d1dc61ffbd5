// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSModel
import KMSServing
import OpenSSLCrypto

/// Writes the files of `KMS_NGINX_SITES` before NGINX starts, and before its configuration is complete.
package enum ContainerStart {
    package static var isInContainer: Bool { Environment.value("KMS_NGINX_SITES") != nil }
    package static var directory: String { "/run/tls" }

    /// Fails only for what concerns all sites. A site without a usable chain gets a placeholder.
    package static func writeFiles(_ connection: ConnectionOptions) throws {
        let sites = try Inventory.containerSites()
        guard !sites.isEmpty else {
            throw CommandFailure(.input, "KMS_NGINX_SITES names no key", remedy: "Write KEY or KEY=CHAIN_FILE.")
        }
        let session = SharedSession(slot: connection.slot, connection)
        let rules = try CertificateRules()
        // The first sync adds the renewer.
        let snippet = "\(directory)/\(NginxConfiguration.challengeFileName)"
        let transaction = FileTransaction()
        try transaction.makeDirectory(directory)
        if !PrivateFile.exists(snippet) { try transaction.write(Array(ChallengeSnippet().text.utf8), to: snippet) }
        // After a restart, the last file serves even during an outage.
        for site in sites where PrivateFile.isMissingOrEmpty(site.keyFile) {
            guard let key = site.key, let store = site.store else { continue }
            let kms = try session.get()
            let server = WebServer(test: "nginx -t -q", reload: "nginx -s reload")
            let deployment = Deployment(
                key: key, store: store, output: site.keyFile, server: server, rules: rules, connect: session.get)
            deployment.fillsGap = true
            let content: [UInt8]
            do {
                content = try deployment.newContent(kms, replacing: nil) ?? []
            } catch let failure as CommandFailure where !failure.endsRun {
                Output.note(
                    "cannot install \(site.keyFile), so that site starts with a placeholder. \(failure.sentence)")
                content = try placeholder(for: try? kms.signingKey(key), kms, rules)
            }
            try transaction.write(content, to: site.keyFile)
            if let chain = try? CertificateChain(file: site.keyFile), chain.expiry < rules.now {
                Output.note(
                    "\(site.name): the certificate has expired (\(chain.summary)). It is served until its renewal")
            }
        }
    }

    /// A key reference and a certificate that NGINX loads, and that no client accepts.
    ///
    /// With the site's own key, handshakes still show that the KMS signs. Otherwise the reference names no existing key.
    private static func placeholder(for key: Sobject?, _ kms: any KeyManager, _ rules: CertificateRules) throws
        -> [UInt8]
    {
        let publicKey =
            try key?.publicKeyInfo ?? PrivateKey.generateEC(.nistP256, in: rules.context).subjectPublicKeyInfo()
        let unknownKey =
            "pkcs11:object=kmsctl-placeholder;type=private?x-public-key=" + Data(publicKey).base64EncodedString()
        let reference = try key.flatMap { try kms.view($0).reference() } ?? KeyReference.pem(uri: unknownKey)
        return try Array(reference.utf8) + CertificateChain.placeholder(for: publicKey, names: [], rules: rules).pem()
    }
}
