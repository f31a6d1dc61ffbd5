// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSChains
import KMSSupport
import OpenSSLCrypto

/// The keys and certificates of all `server` blocks.
package struct KeySurvey {
    /// A key file, or a reference to a key that is in a KMS already.
    package struct Key {
        package let publicKey: [UInt8]
        package var content: KeyFile?
        /// Its name in the KMS, if the line or the reference shows that.
        package var name: String?
        /// Whether the line names the key only by a label, so that the public key is the certificate's.
        package var isEngineKey: Bool = false
    }

    package struct Pair {
        package let key: Key
        package let chain: CertificateChain
        package let certificate: NginxDirective

        package init(key: Key, chain: CertificateChain, certificate: NginxDirective) {
            self.key = key
            self.chain = chain
            self.certificate = certificate
        }
    }

    /// One `ssl_certificate_key` of one block.
    package struct Use {
        /// The position among the `server` blocks.
        package let server: Int
        package let block: NginxConfiguration.Block
        package let directive: NginxDirective
        package let serverNames: [String]
        /// Nil if the directive names a key in a KMS by its label, and is to stay.
        package var pair: Result<Pair, CommandFailure>?

        package var title: String { serverNames.first ?? (try? pair?.get().chain.names.first?.text) ?? directive.file }
        /// The names by which the operator selects it.
        package var names: [String] {
            guard serverNames.isEmpty else { return serverNames }
            return [title] + ((try? pair?.get()).map { $0.chain.names.map(\.text) + [$0.certificate.value] } ?? [])
        }
    }

    package private(set) var uses: [Use] = []
    private let nginx: NginxConfiguration
    private let directory: String
    private let takesEngineKeys: Bool
    private var keys: [[String]: Result<Key?, any Error>] = [:]
    private var chains: [String: Result<CertificateChain, any Error>] = [:]

    package init(_ local: LocalNginx, takesEngineKeys: Bool = false) {
        self.takesEngineKeys = takesEngineKeys
        (nginx, directory) = (local.configuration, local.directory)
        // A directive stays if any block that inherits it cannot be adopted.
        var failures: [NginxDirective: CommandFailure] = [:]
        Progress.each(Array(nginx.servers().enumerated()), "reading server blocks") { server, index in
            let block = nginx.blocks[index]
            for directive in nginx.directives("ssl_certificate_key", in: block) {
                var use = Use(server: server, block: block, directive: directive, serverNames: block.serverNames)
                do { use.pair = try pair(directive, in: block).map { .success($0) } } catch {
                    failures[directive] = CommandFailure(error)
                }
                uses.append(use)
            }
        }
        for index in uses.indices {
            if let failure = failures[uses[index].directive] { uses[index].pair = .failure(failure) }
        }
    }

    private mutating func pair(_ directive: NginxDirective, in block: NginxConfiguration.Block) throws -> Pair? {
        let engineKey = EngineKey(directive.value)
        if engineKey != nil, !takesEngineKeys { return nil }
        let certificates = nginx.directives("ssl_certificate", in: block)
        let values = certificates.map(\.value) + nginx.values(of: directive.name, in: block)
        guard !values.contains(where: { $0.contains("$") || $0.hasPrefix("data:") }) else {
            throw CommandFailure(
                .input, "a variable or inline data supplies its key or certificate",
                remedy: "Name the files directly, or follow manual-setup.md.")
        }
        if let engineKey { return try pair(ofEngineKey: directive, label: engineKey.label, in: block) }
        let files = ([directive.value] + nginx.values(of: "ssl_password_file", in: block)).map(nginx.resolve)
        let read = keys[files] ?? Result { try Self.key(in: files[0], passwordFile: files.dropFirst().first) }
        keys[files] = read
        guard let key = try read.get() else {
            return takesEngineKeys ? try pair(ofEngineKey: directive, label: nil, in: block) : nil
        }
        let isOwn = Path.parent(of: files[0].realPath) == directory
        guard !isOwn || key.content == nil else {
            throw CommandFailure(
                .input, "\(files[0]) has a private key instead of a key reference",
                remedy: "Move it out of \(directory), and name its new path in the server block.")
        }
        for certificate in certificates {
            let path = nginx.resolve(certificate.value)
            let chain = chains[path] ?? Result { try CertificateChain(file: path) }
            chains[path] = chain
            guard try chain.get().publicKeyInfo == key.publicKey else { continue }
            try [directive.file, certificate.file].forEach(Self.checkReplaceable)
            return Pair(key: key, chain: try chain.get(), certificate: certificate)
        }
        throw CommandFailure(
            .input, "no certificate of its server block matches \(files[0])",
            remedy: isOwn
                ? "If the site has a new key, name that file in ssl_certificate_key." : "Correct ssl_certificate.")
    }

    /// NGINX pairs the lines by their position. The adoption's handshake shows that the KMS has the certificate's key.
    private func pair(ofEngineKey directive: NginxDirective, label: String?, in block: NginxConfiguration.Block) throws
        -> Pair
    {
        let pairs = zip(nginx.directives(directive.name, in: block), nginx.directives("ssl_certificate", in: block))
        guard let (_, certificate) = pairs.first(where: { key, _ in key == directive }) else {
            throw CommandFailure(.input, "its key has no certificate", remedy: "Add ssl_certificate.")
        }
        try [directive.file, certificate.file].forEach(Self.checkReplaceable)
        let chain = try CertificateChain(file: nginx.resolve(certificate.value))
        let key = Key(publicKey: chain.publicKeyInfo, name: label, isEngineKey: true)
        return Pair(key: key, chain: chain, certificate: certificate)
    }

    package static func key(in path: String, passwordFile: String?) throws -> Key? {
        let context = try ToolContext.get()
        switch try KeyFileKind(path: path) {
        case .hsmReference: return nil
        case .reference(let uri, _):
            return ReferenceURI(uri).publicKey.map {
                Key(publicKey: PublicKey.normalized($0, in: context), name: ReferenceURI(uri).name)
            }
        case .privateKey, .encrypted: break
        }
        let remedy = "Replace it with an RSA or P-384 key, and adopt that."
        var content = try KeyFileInput.read(path, what: "the key", remedy: remedy)
        if content.privateKeys.isEmpty, let passwordFile, var file = try? GivenFile(path: passwordFile) {
            let passwords: [Secret?] = Secret(copying: &file.bytes).withBytes { bytes in
                bytes.split(whereSeparator: "\r\n".utf8.contains).map { Secret(UnsafeRawBufferPointer(rebasing: $0)) }
            }
            do throws(KeyFileError) {
                try content.tryUnlocking(passwords, in: context)
            } catch {
                throw KeyFileInput.failure(error, path)
            }
        }
        guard let found = content.privateKeys.first else {
            throw CommandFailure(
                .input, "\(path) is encrypted",
                remedy: "Put its passphrase into a regular file, and name that in ssl_password_file.")
        }
        guard !found.isForPSSOnly else {
            throw CommandFailure(.input, "the type of the key in \(path) is not supported", remedy: remedy)
        }
        do {
            let info = try found.privateKey(in: context).subjectPublicKeyInfo()
            return Key(publicKey: PublicKey.normalized(info, in: context), content: content)
        } catch {
            throw CommandFailure(
                .input, "\(path): \(error)",
                remedy:
                    "Convert an EC key with `openssl ec -param_enc named_curve`. Replace any other with an RSA or P-384 key."
            )
        }
    }

    private static func checkReplaceable(_ file: String) throws {
        var status = stat()
        guard stat(file, &status) == 0, status.st_nlink > 1 else { return }
        throw CommandFailure(
            .input, "\(file) has a hard link, which an edit would break", remedy: "Use a symbolic link instead.")
    }
}
