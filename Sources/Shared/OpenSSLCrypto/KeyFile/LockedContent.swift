internal import COpenSSL
package import KMSSupport

/// What a passphrase opens.
enum LockedContent: Sendable {
    /// PKCS #8's EncryptedPrivateKeyInfo in DER.
    case key(Secret)
    /// The content of a PEM block, and the value of its header `DEK-Info`.
    case traditionalKey(Secret, cipher: String)
    case pkcs12(Secret)

    /// Passphrases that may be right. What checks them takes time on purpose, so of a PKCS #12 file it is only the one, and
    /// that is found before a cipher is needed.
    func candidates(_ passphrases: [Secret?], in context: LibraryContext) throws(KeyFileError) -> [Secret?] {
        guard case .pkcs12(let der) = self else { return passphrases }
        let budget = IterationBudget()
        let found = PKCS12File.candidates(passphrases, of: der, budget, in: context)
        guard !budget.isExceeded else { throw IterationBudget.error }
        return found
    }

    /// nil: the passphrase is another, or the context lacks a cipher.
    func open(_ passphrases: [Secret?], in context: LibraryContext) throws(KeyFileError) -> KeyFile? {
        for passphrase in passphrases {
            let budget = IterationBudget()
            if let found = open(passphrase, budget, in: context) { return found }
            guard !budget.isExceeded else { throw IterationBudget.error }
        }
        return nil
    }

    private func open(_ passphrase: Secret?, _ budget: IterationBudget, in context: LibraryContext) -> KeyFile? {
        switch self {
        case .pkcs12(let der): return PKCS12File.open(der, passphrase, budget, in: context)
        case .key(let der): return LockedContent.file(decrypted(der, passphrase, budget, in: context), in: context)
        case .traditionalKey(let content, let cipher):
            guard let passphrase else { return nil }
            return LockedContent.file(context.asDefault { decrypted(content, cipher, passphrase) }, in: context)
        }
    }

    /// Decrypts as RFC 1421 says.
    private func decrypted(_ content: Secret, _ cipher: String, _ passphrase: Secret) -> Secret? {
        var header = Array("Proc-Type: 4,ENCRYPTED\nDEK-Info: \(cipher)\n".utf8CString)
        var (info, count) = (EVP_CIPHER_INFO(), content.count)
        var bytes = content.withBytes { Array($0) }
        defer { bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        // Without the callback, OpenSSL would ask on the terminal.
        let isDone = withUnsafePointer(to: passphrase) { holder in
            PEM_get_EVP_CIPHER_INFO(&header, &info) == 1
                && PEM_do_header(&info, &bytes, &count, copyPassphrase, UnsafeMutableRawPointer(mutating: holder)) == 1
        }
        return isDone ? Secret(bytes.prefix(count)) : nil
    }

    private static func file(_ key: Secret?, in context: LibraryContext) -> KeyFile? {
        guard let key = key.flatMap({ FoundKey($0, in: context) }) else { return nil }
        var file = KeyFile()
        file.privateKeys = [key]
        return file
    }

    private func decrypted(_ der: Secret, _ passphrase: Secret?, _ budget: IterationBudget, in context: LibraryContext)
        -> Secret?
    {
        ParsedDER.with(der, in: context, { d2i_X509_SIG(nil, $0, $1) }, free: { X509_SIG_free($0) }) { key in
            PassphraseText.with(passphrase) { text, length in
                guard budget.spend(onKey: key), let info = PKCS8_decrypt_ex(key, text, length, context.pointer, nil)
                else { return nil }
                defer { PKCS8_PRIV_KEY_INFO_free(info) }
                return KeyFile.der(info)
            }
        }
    }
}

/// A pem_password_cb: copies the passphrase that `context` points to, or refuses.
private func copyPassphrase(
    _ buffer: UnsafeMutablePointer<CChar>?, _ size: Int32, _ isForWriting: Int32, _ context: UnsafeMutableRawPointer?
) -> Int32 {
    guard let buffer, let passphrase = context?.assumingMemoryBound(to: Secret.self).pointee,
        passphrase.count <= Int(size)
    else { return -1 }
    passphrase.withBytes { UnsafeMutableRawBufferPointer(start: buffer, count: Int(size)).copyMemory(from: $0) }
    return Int32(passphrase.count)
}

/// A passphrase as OpenSSL's PKCS functions take it: characters and their number, or nothing.
enum PassphraseText {
    static func with<Result>(
        _ passphrase: Secret?, _ body: (UnsafePointer<CChar>?, Int32) -> Result?
    ) -> Result? {
        guard let passphrase else { return body(nil, 0) }
        // Some of them want a NUL at the end in spite of the number.
        var text: [UInt8] = []
        text.reserveCapacity(passphrase.count + 1)
        passphrase.withBytes { text.append(contentsOf: $0) }
        text.append(0)
        defer { text.withUnsafeMutableBytes { Secret.wipe($0) } }
        return text.withUnsafeBytes { bytes in
            body(bytes.baseAddress?.assumingMemoryBound(to: CChar.self), Int32(clamping: passphrase.count))
        }
    }
}

extension KeyFile {
    /// What opens files that some programs encrypt with an empty passphrase, or with none, which is not the same.
    package static var noPassphrase: [Secret?] { [nil, Secret("")] }

    /// Whether the file's own check proves all of these wrong. Only a PKCS #12 file has one.
    package func rejects(_ passphrases: [Secret?], in context: LibraryContext) -> Bool {
        locked.contains { (try? $0.candidates(passphrases, in: context))?.isEmpty == true }
    }

    /// Like `unlock`, but a wrong passphrase is no error, and leaves the file locked.
    package mutating func tryUnlocking(_ passphrases: [Secret?], in context: LibraryContext) throws(KeyFileError) {
        do {
            try unlock(passphrases, in: context)
        } catch {
            guard error == .locked else { throw error }
        }
    }

    /// Opens what is locked.
    ///
    /// - Parameters:
    ///   - passphrases: one of them opens all; the likeliest first.
    ///   - allowsOldCiphers: also those that anybody can break, such as RC2 and DES.
    /// - Throws: `KeyFileError` when something stays locked.
    package mutating func unlock(
        _ passphrases: [Secret?], allowsOldCiphers: Bool = true, in context: LibraryContext
    ) throws(KeyFileError) {
        var closed: [LockedContent] = []
        var old: LibraryContext?
        for content in locked {
            let candidates = try content.candidates(passphrases, in: context)
            var found = try content.open(candidates, in: context)
            if found == nil, allowsOldCiphers, !candidates.isEmpty {
                old = old ?? context.withOldCiphers()
                if let old { found = try content.open(candidates, in: old) }
                if found != nil { hadWeakEncryption = true }
            }
            guard let found else {
                closed.append(content)
                continue
            }
            privateKeys += found.privateKeys
            certificates += found.certificates
            others += found.others
        }
        locked = closed
        guard closed.isEmpty else { throw .locked }
    }
}
