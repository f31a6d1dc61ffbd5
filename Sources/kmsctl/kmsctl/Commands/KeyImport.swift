import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import KMSSupport
import OpenSSLCrypto

struct KeyImport: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "import",
            abstract: "Import a private, public or secret key.",
            discussion:
                "Reads the key pair types of `key generate` in PEM, DER, PFX (PKCS#12) or OpenSSH format. The"
                + " certificate in a PFX file is imported too. If the file is encrypted, kmsctl prompts for the"
                + " passphrase. For a secret key, specify --type and a file that contains only the key.")
    }

    @OptionGroup var options: ConnectionOptions
    @Argument(help: "Name of the new key.", transform: ObjectName.parse)
    var name: String
    @Option(help: ArgumentHelp("Key file (- for standard input).", valueName: "file"))
    var file: String
    @Option(help: "Type of a secret key. Other key types are detected from the file.")
    var type: SecretKeyFile.KeyType?
    @Flag(
        inversion: .prefixedNo,
        help:
            "Read the secret key as hexadecimal digits or as raw bytes. Default: raw bytes."
    )
    var hex: Bool?
    @Option(help: ArgumentHelp("File with the passphrase of an encrypted key or PFX file.", valueName: "file"))
    var passphraseFile: String?
    @Option(
        help: ArgumentHelp(
            "Also import the key's certificate, under this name. Default: KEYNAME-cert for a PFX file; for other"
                + " formats, no certificate is imported.",
            valueName: "name"), transform: ObjectName.parse)
    var certName: String?
    @OptionGroup var padding: PaddingOption
    @OptionGroup var operations: OperationOptions
    @OptionGroup var object: ObjectOptions
    @OptionGroup var existing: ExistingOption

    func validate() throws {
        if hex != nil, type == nil {
            throw ValidationError("--hex and --no-hex are for secret keys, and require --type.")
        }
        if type != nil, passphraseFile != nil {
            throw ValidationError("--passphrase-file is for encrypted private keys, not for --type.")
        }
        if type != nil, existing.ifNotExists {
            throw ValidationError("--if-not-exists cannot compare a secret key, so it is not for --type.")
        }
        if type != nil, certName != nil { throw ValidationError("--cert-name is for private keys, not for --type.") }
    }

    func run() throws {
        try Self.refuseRepeated("--file", remedy: "Join key and certificates in one file.")
        if let type { return try importSecretKey(type) }
        var content = try KeyFileInput.read(
            file, what: "the key",
            remedy: "Provide a private key as PEM, DER or PFX, or specify the --type of a secret key.")
        if content.privateKeys.isEmpty, content.isLocked {
            try KeyFileInput.unlock(&content, file, passphraseFile: passphraseFile)
        }
        let key = try ImportedKey(content, path: file)
        var material = key.material
        material.keyOps = operations.ofKey(
            material.objType ?? .rsa, material.ellipticCurve, isPrivate: key.isPrivate)
        try padding.apply(to: &material)
        let certificate = try certificate(key, of: content)
        let client = try options.target(for: .keys(.change)).connect(options)
        defer { client.close() }
        material = object.request(material, name: name)
        if let old = try existing.key(material, group: object.group, publicKey: key.publicKeyInfo, in: client) {
            if certificate != nil, client.storesChains {
                Output.note("the key exists, so its certificate was not imported; see `kmsctl cert import`")
            }
            let view: KeyView = client.view(old)
            return try Output.show(view, changed: false, asJSON: options.json) { view.text }
        }
        let request = try client.request(material, group: object.group)
        if let own = key.certificate, try CertificateChain(own, candidates: []).isAuthority {
            try client.refuseServers(besideAuthority: name, inGroup: request.groupID)
        }
        if key.isPrivate || request.objType?.category == .secretKey {
            try object.refuseDuplicateID(of: request, publicKey: key.publicKeyInfo, in: client)
        }
        for note in key.notes { Output.note(note) }
        let defaultName = client.certificateName(ofKey: name)
        guard let certificate, let certificateName = certName ?? defaultName else {
            if !content.certificates.isEmpty, let defaultName {
                Output.note(
                    "\(file) also holds \(content.certificates.count == 1 ? "a certificate" : "certificates"), which"
                        + " this command does not import. To import: kmsctl cert import \(defaultName.shellWord)"
                        + " --file \(file.shellWord)")
            }
            let hasMore = content.privateKeys.count > 1 || !content.certificates.isEmpty
            return try show(client.view(try client.create(request)), hasMore: hasMore)
        }
        let chain = try CertificateChain(certificate, candidates: content.chain(in: ToolContext.get()))
        try chain.noteBrokenLink()
        var second = try CertificateRules().admit(chain, replacing: nil, allowsDowngrade: false).material()
        second.keyOps = operations.management.adding(to: [.verify])
        let made = try client.create(
            request, with: try client.request(object.request(second, name: certificateName), group: object.group))
        let hasMore = KeyFileInput.noteOthers(than: chain.der, in: content, file) || content.privateKeys.count > 1
        try show(client.view(made.key), with: client.view(made.certificate), hasMore: hasMore)
    }

    private func importSecretKey(_ type: SecretKeyFile.KeyType) throws {
        var material = try SecretKeyFile.read(file, type: type, isHex: hex)
        material.keyOps = operations.ofKey(type.object, isPrivate: true)
        try padding.apply(to: &material)
        try show(
            try options.withKeyManager(.change) {
                $0.view(try $0.create(try $0.request(object.request(material, name: name), group: object.group)))
            })
    }

    /// The certificate that is imported with the key; nil: none is.
    private func certificate(_ key: ImportedKey, of content: KeyFile) throws -> Certificate? {
        guard certName != nil || content.isPKCS12 else { return nil }
        if let certificate = key.certificate { return certificate }
        guard certName == nil else {
            throw CommandFailure(
                .input, "\(file) has no certificate for this key", remedy: "Omit --cert-name, or use another file."
            )
        }
        Output.note("\(file) has no certificate for this key, so only the key is imported")
        return nil
    }

    /// - Parameter hasMore: whether the file holds what the KMS did not get.
    private func show(_ key: KeyView, with certificate: KeyView? = nil, hasMore: Bool = false) throws {
        // What a shell hands over as a pipe is gone by itself.
        if key.isSecret, file != "-", !file.hasPrefix("/dev/"), !options.json {
            Output.note(
                hasMore
                    ? "the key was imported, but not the rest of \(file). Delete \(file) once the rest is safe"
                    : "the key was imported. Delete \(file) once no program reads it, and the KMS has a backup")
        }
        try Output.show(ImportView(key: key, certificate: certificate), changed: true, asJSON: options.json) {
            [key.text, certificate?.text].compactMap(\.self).joined(separator: "\n\n")
        }
    }
}

/// The key as `key show` has it, and its certificate in a field of its own.
private struct ImportView: Encodable {
    var key: KeyView
    var certificate: KeyView?

    private enum CodingKeys: String, CodingKey { case certificate = "certificate_object" }

    func encode(to encoder: any Encoder) throws {
        try key.encode(to: encoder)
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encodeIfPresent(certificate, forKey: .certificate)
    }
}
