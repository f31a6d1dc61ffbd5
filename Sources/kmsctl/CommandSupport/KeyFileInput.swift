import KMSSupport
import OpenSSLCrypto

/// Files of keys and certificates that the user named.
package enum KeyFileInput {
    /// - Parameter remedy: where the file's form has none of its own.
    package static func read(_ path: String, what: String, remedy: String) throws -> KeyFile {
        try open(path, what: what, remedy: remedy) { try KeyFile($0, in: $1) }
    }

    /// A file that must have certificates, and that has no passphrase.
    ///
    /// - Returns: its content, and its certificates with the server's own first.
    package static func chain(_ path: String, remedy: String) throws -> (file: KeyFile, chain: [Certificate]) {
        try open(path, what: "the certificate chain", remedy: remedy) { bytes, context in
            let file: KeyFile = try KeyFile.withCertificates(bytes, in: context)
            return (file, try file.ownChain(in: context))
        }
    }

    /// Certificates to trust, as PEM.
    package static func authorities(_ path: String) throws -> [UInt8] {
        try open(path, what: "the CA file", limit: 16 << 20, remedy: "Specify a CA certificate file.") {
            try KeyFile.withCertificates($0, in: $1).trustStoreText()
        }
    }

    private static func open<Result>(
        _ path: String, what: String, limit: Int = 1 << 20, remedy: String,
        _ body: (Secret, LibraryContext) throws -> Result
    ) throws -> Result {
        var file = try InputFile.read(path, what: what, limit: limit)
        do {
            return try body(file.takeContent(), try ToolContext.get())
        } catch let error as KeyFileError {
            throw failure(error, path, remedy: remedy)
        } catch let error as CryptoError {
            throw CommandFailure(.input, "\(path): \(error)", remedy: remedy)
        }
    }

    package static func failure(_ error: KeyFileError, _ path: String, remedy: String? = nil) -> CommandFailure {
        CommandFailure(.input, "\(path) \(error.reason)", remedy: error.remedy(for: path) ?? remedy)
    }

    /// Opens what is encrypted, and asks for the passphrase only when there is one.
    package static func unlock(_ file: inout KeyFile, _ path: String, passphraseFile: String?) throws {
        let context = try ToolContext.get()
        var passphrases = KeyFile.noPassphrase
        if let passphraseFile {
            guard path != "-" || passphraseFile != "-" else {
                throw CommandFailure(
                    .input, "the file and its passphrase cannot both come from standard input",
                    remedy: "Write one of them to a file.")
            }
            passphrases = try SecretInput.readings(passphraseFile, what: "the passphrase") + passphrases
        }
        do {
            if passphraseFile == nil {
                try file.tryUnlocking(passphrases, in: context)
                if file.isLocked { passphrases = [try askPassphrase(of: path)] }
            }
            try file.unlock(passphrases, in: context)
        } catch let error as KeyFileError {
            throw failure(error, path)
        }
        if file.hadWeakEncryption {
            Output.note("the encryption of \(path) is outdated and can be broken: do not keep or share the file")
        }
    }

    /// Says what stays behind when a chain is imported. The chain's root is never stored, and never missed.
    ///
    /// - Returns: whether anything stays behind.
    @discardableResult
    package static func noteOthers(than chain: [[UInt8]], in file: KeyFile, _ path: String) -> Bool {
        func parsed(_ der: [UInt8]) -> Certificate? { try? Certificate(der: der, in: ToolContext.get()) }
        func isRoot(_ der: [UInt8]) -> Bool {
            guard let root = parsed(der), chain.last.flatMap(parsed)?.namesIssuer(root) == true else { return false }
            return (try? root.isSelfSigned(in: ToolContext.get())) == true
        }
        let count = file.certificates.count { !chain.contains($0) && !isRoot($0) }
        guard count > 0, let certificate = chain.first else { return false }
        let subject =
            CertificateFacts(der: certificate).flatMap { $0.subject.isEmpty ? nil : $0.subject } ?? "the server"
        Output.note(
            "\(path) has \(count) more certificate\(count == 1 ? "" : "s"); only the one for \(subject) was imported,"
                + " together with its intermediates.")
        return true
    }

    private static func askPassphrase(of path: String) throws -> Secret {
        guard let answer = Terminal.askSecret("Passphrase of \(Output.printable(path)): ") else {
            throw CommandFailure(
                .input, "\(path) is encrypted", remedy: "Specify --passphrase-file FILE, or run this on a terminal.")
        }
        return answer
    }
}
