// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSModel
import KMSRenewal
import KMSSupport
import OpenSSLCrypto

struct AuthorityView: Encodable {
    let name: String
    let subject: String
    let not_after: String
    /// The fingerprint of the certificate that clients trust.
    let sha256: String
    let certificate: String

    init(_ authority: Authority) throws {
        name = authority.name
        subject = authority.subject
        not_after = Timestamp(seconds: authority.validity.upperBound).rfc3339
        sha256 = try authority.root.der.sha256
        certificate = String(decoding: try authority.anchor(), as: UTF8.self)
    }
}

/// Selects the CA of a command.
struct AuthorityOptions: ParsableArguments {
    @Argument(help: "Name of the CA, and of its key and group.")
    var name: String
    @Option(help: ArgumentHelp("Write the certificate that its clients must trust to this file.", valueName: "file"))
    var output: String?
    @OptionGroup var directory: RenewerStateOption
    @OptionGroup var options: ConnectionOptions

    func validate() throws { try PrivateFile.validate(output, option: "--output") }

    func validateNewName() throws {
        guard HostName.keyName(for: name) != name else { return }
        throw ValidationError("A CA's name has up to 48 lowercase letters, digits and single hyphens.")
    }

    /// Fails before anything changes if the certificate could not be written.
    func checkPlace() throws {
        guard let output else { return }
        try PrivateFile.checkPlace(output)
        try PrivateFile.checkContent(of: output, isOnly: "a certificate", labels: ["CERTIFICATE"])
    }

    /// Fails if the file has another CA's certificate, which its clients would stop trusting.
    func checkOutput(for own: [Certificate]) throws {
        guard let output, output != "-", case .file = try PrivateFile.place(of: output),
            !PrivateFile.isMissingOrEmpty(output)
        else { return }
        let present = try Certificate.all(in: InputFile.read(output, what: "the output").bytes, in: ToolContext.get())
        guard !Set(present.map(\.subjectPublicKeyInfo)).isSubset(of: own.map(\.subjectPublicKeyInfo)) else { return }
        throw CommandFailure(
            .refused, "\(output) has another certificate than that of the CA \"\(name)\"",
            remedy: "Choose another file, or delete that one.")
    }

    func withStore(_ body: (AuthorityStore, _ name: String) throws -> Void) throws {
        try options.connect(for: .servers).closing { kms in
            try body(AuthorityStore(kms, state: RenewerFolder.directory(directory.state), options), name)
        }
    }

    func show(_ authority: Authority, isChanged: Bool) throws {
        let view = try AuthorityView(authority)
        if let output { try PrivateFile.write(authority.anchor(), to: output, mode: 0o644) }
        let place =
            output.map { "Its clients must trust \($0)." }
            ?? "`kmsctl ca export \(name.shellWord)` prints the certificate for its clients."
        try Output.show(view, changed: isChanged, asJSON: options.json) {
            ["The CA \(name) \(isChanged ? "now " : "")has a certificate until \(view.not_after). \(place)"]
                .printableText
        }
    }
}

/// How a CA gets its own certificate.
struct AuthorityCertificateOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Lifetime of its certificate. Default: 3650d.", valueName: "duration"))
    var lifetime: DurationOption?
    @Option(
        help: ArgumentHelp("Write a CSR instead, so that another CA signs it as an intermediate.", valueName: "file"))
    var csr: String?

    var seconds: Int64 { lifetime?.seconds ?? 3_650 * 86_400 }

    func validate() throws {
        try PrivateFile.validate(csr, option: "--csr")
        guard (60...36_500 * 86_400).contains(seconds) else {
            throw ValidationError("--lifetime must be from 1m to 36500d.")
        }
        if csr != nil, lifetime != nil { throw ValidationError("With --csr, the other CA chooses the lifetime.") }
    }

    func checkPlace(beside authority: AuthorityOptions) throws {
        try authority.checkPlace()
        guard let csr else { return }
        guard authority.output == nil else { throw ValidationError("With --csr, give --output to `kmsctl ca import`.") }
        try PrivateFile.checkPlace(csr)
        try PrivateFile.checkContent(of: csr, isOnly: "a CSR", labels: ["CERTIFICATE REQUEST"])
    }

    func certify(_ key: Sobject, as subject: [NameAttribute], _ authority: AuthorityOptions, _ store: AuthorityStore)
        throws
    {
        let name = authority.name
        guard let csr else {
            return try authority.show(
                store.certify(name, key: key, subject: subject, lifetime: seconds), isChanged: true)
        }
        try PrivateFile.write(Array(store.request(of: name, key: key, subject: subject).utf8), to: csr, mode: 0o644)
        try Output.show(["name": name, "csr": csr], changed: true, asJSON: authority.options.json) {
            [
                "Wrote the CSR to \(csr). Store the CA's certificate, with its issuers up to the root, by this command:",
                "  kmsctl ca import \(name.shellWord) --file FILE",
            ].printableText
        }
    }
}
