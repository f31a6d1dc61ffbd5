internal import Glibc
internal import KMSConfiguration
internal import KMSSupport
internal import KMSTransport
internal import OpenSSLCrypto

// What the keys about TLS mean. Files are read here, once, before any fork.

extension SlotRules {
    // MARK: Trust

    static func authorityFile(
        _ slot: inout Configuration.Slot, _ path: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        let file = try entry.certificateFile(path)
        try add(file.content, to: &slot, entry)
        slot.tls.authorityFile = file.path
    }

    static func authorityFolder(
        _ slot: inout Configuration.Slot, _ path: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        for file in try entry.certificateFolder(entry.located(path)) { try add(file.content, to: &slot, entry) }
    }

    static func authorities(
        _ slot: inout Configuration.Slot, _ text: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        let isPEM = Array(text.utf8).offset(of: "-----BEGIN ") != nil
        do throws(ConfigurationError) {
            try add(try entry.certificates(Secret(text), of: "it"), to: &slot, entry)
        } catch {
            guard !isPEM else { throw error }
            throw entry.error("it contains no PEM certificate; write the certificate itself between \"\"\" and \"\"\"")
        }
    }

    private static func add(
        _ file: KeyFile, to slot: inout Configuration.Slot, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        let text = try entry.reading("it") { _ in try file.trustStoreText() }
        slot.tls.authorities = (slot.tls.authorities ?? []) + text
    }

    static func pins(
        _ slot: inout Configuration.Slot, _ pins: [String], _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        slot.tls.pins = []
        for text in pins {
            guard let pin = TLSOptions.pin(text) else {
                throw entry.error(
                    "\"\(text)\" is not a pin; write sha256//BASE64, the SHA-256 of the public key in DER: openssl x509"
                        + " -in kms.pem -pubkey -noout | openssl pkey -pubin -outform der | openssl dgst -sha256"
                        + " -binary | base64")
            }
            slot.tls.pins.append(pin)
        }
    }

    static func serverName(
        _ slot: inout Configuration.Slot, _ name: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        guard let url = try? EndpointURL("https://" + name), url.host == name, url.bracketedHost == name,
            url.path.isEmpty, url.text == "https://" + name
        else { throw entry.error("it must be a host name, without scheme, port and path") }
        slot.tls.serverName = name
    }

    // MARK: Client

    /// Reads `cert_file` and `key_file`, which belong together.
    static func client(
        _ slot: inout Configuration.Slot, _ entries: [String: ConfigurationEntry]
    ) throws(ConfigurationError) {
        switch (entries["cert_file"], entries["key_file"]) {
        case (let certificate?, let key?): try client(&slot, certificate, key)
        case (let entry?, nil): throw entry.error("it needs key_file, its private key")
        case (nil, let entry?): throw entry.error("it needs cert_file, its certificate")
        case (nil, nil): break
        }
    }

    private static func client(
        _ slot: inout Configuration.Slot, _ certificate: ConfigurationEntry, _ key: ConfigurationEntry
    ) throws(ConfigurationError) {
        guard case .text(let certificatePath) = certificate.value, case .text(let keyPath) = key.value else { return }
        var certificateFile = try certificate.file(certificatePath)
        let certificates = try certificate.reading(certificateFile.path) { context in
            try KeyFile.withCertificates(certificateFile.takeContent(), in: context)
        }
        var keyFile = try key.file(keyPath)
        guard !keyFile.isWorldReadable else {
            throw key.error(
                "every user of this machine can read \(keyFile.path); chmod 600 it (Kubernetes: defaultMode: 0440)",
                .permission)
        }
        let pair = try key.reading(keyFile.path) { context in
            let keys = try KeyFile.withPrivateKey(keyFile.takeContent(), in: context).privateKeys
            return try certificates.identity(with: keys, in: context).map { identity in
                (try KeyFile.text(of: identity.chain.map(\.der)), try identity.key.pem(in: context))
            }
        }
        guard let pair else { throw key.error("it does not match the certificate in cert_file") }
        (slot.tls.clientCertificate, slot.tls.clientKey) = pair
    }
}

extension ConfigurationEntry {
    /// The absolute path. In a variable, a relative path begins in the working directory, as for other programs.
    func located(_ path: String) -> String {
        guard isVariable, !path.hasPrefix("/"), let directory = getcwd(nil, 0) else { return absolute(path) }
        defer { free(directory) }
        return String(cString: directory) + "/" + path
    }

    /// A file of keys or certificates.
    func file(_ name: String) throws(ConfigurationError) -> GivenFile {
        let path = located(name)
        do throws(GivenFile.Failure) {
            return try GivenFile(path: path, limit: 16 << 20)
        } catch {
            throw self.error(
                "cannot read \(path): \(error.reason); correct the path or the file's permissions", error.kind)
        }
    }

    /// Says of what cannot be read which file it is, and what helps.
    func reading<Result>(
        _ name: String, _ body: (LibraryContext) throws -> Result
    ) throws(ConfigurationError) -> Result {
        do {
            return try body(try scope.context ?? LibraryContext())
        } catch let error as KeyFileError {
            throw self.error("\(name) \(error.reason)" + (error.remedy(for: name).map { ". \($0)" } ?? ""))
        } catch {
            throw self.error("\(name) cannot be used: \(error)")
        }
    }
}

extension GivenFile.Failure {
    var kind: ConfigurationError.Kind { isPermission ? .permission : .unreadable }
}
