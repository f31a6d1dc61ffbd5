// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSRenewal
import OpenSSLCrypto

struct CertificateRequest: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "request", abstract: "Create a CSR that a key in the KMS signs.")
    }

    @OptionGroup var options: ConnectionOptions
    @Argument(help: "Name or key ID (kid) of the private key, or a site's domain.")
    var key: String?
    @OptionGroup var site: CertificateSiteOption
    @OptionGroup var domains: DomainOptions
    @OptionGroup var place: OutputOption

    func validate() throws { try site.validate(key: key) }

    func run() throws {
        try place.check()
        let file = try place.file()
        if let file { try PrivateFile.checkContent(of: file, isOnly: "a CSR", labels: ["CERTIFICATE REQUEST"]) }
        let subject = try CertificateSubject(for: .read, key: key, site, chainFile: nil, state: nil, options)
        let pem = try subject.withKMS(.read) { kms in
            try kms.requireSigningLogin()
            let signer = try kms.signingKey(subject.key)
            func current() throws -> CertificateChain? {
                try subject.source.chainFile == nil
                    ? kms.chain(ofKey: subject.key) : subject.source.read(subject.key, kms)
            }
            let names =
                try domains.names.isEmpty ? current()?.siteNames.map(AlternativeName.init(text:)) ?? [] : domains.names
            guard !names.isEmpty else {
                throw ValidationError("Specify --domain: the key has no certificate to take the names from.")
            }
            if subject.site == nil, subject.key != key ?? site.site {
                try kms.checkOrigin(of: signer, stored: current())
            }
            // With --domain, a key needs no readable chain.
            return try kms.signingRequest(for: names, key: signer, replacing: try? current())
        }
        guard let file else { return try Output.show(["pem": pem], asJSON: options.json) { String(pem.dropLast()) } }
        try PrivateFile.write(Array(pem.utf8), to: file)
        try Output.show(["output": file], asJSON: options.json) { "Wrote the CSR to \(file)." }
    }
}
