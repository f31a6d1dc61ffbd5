internal import FoundationEssentials
internal import Glibc
package import KMSSupport
package import OpenSSLCrypto

/// Content of a file with a master key: the key itself, or the key under a passphrase.
package enum MasterKeyFile {
    case plain(MasterKey, id: String)
    case wrapped(WrappedMasterKey)

    /// nil when there is no such file.
    ///
    /// - Throws: `StartError` when it cannot be read, others can read it, or it holds no key.
    package static func read(_ file: String) throws -> MasterKeyFile? {
        try content(file).map { try MasterKeyFile($0, of: file) }
    }

    package init(_ content: Secret, of file: String) throws {
        guard !content.withBytes({ $0.starts(with: RetiredKeys.prefix.utf8) }) else {
            throw StartError(
                "\(file) is an old master key, encrypted under a later one; specify the latest master key, and "
                    + "kmsd restore finds this file beside it", .data)
        }
        guard let key = try Self.parse(content) else {
            if let problem = SecretText.problem(content), problem == .notUTF8(hasNUL: true) {
                throw StartError("\(file) is not a master key as kmsd writes it: it \(problem.reason)", .data)
            }
            throw StartError(
                "\(file) is not a master key, or is damaged: expected 64 hexadecimal digits, or a line beginning "
                    + "scrypt$; specify the right file, or restore the master key from a copy", .data)
        }
        self = key
    }

    private static func parse(_ content: Secret) throws -> MasterKeyFile? {
        let text = (try? SecretText.word(content)) ?? content
        return try text.withBytes { bytes -> MasterKeyFile? in
            if let wrapped = WrappedMasterKey(text: bytes) { return .wrapped(wrapped) }
            return try MasterKey(text: bytes).map { .plain($0, id: try $0.id(in: try ProcessContext.get())) }
        }
    }

    /// Whether a file holds a master key, an API key or a PEM private key, whatever its mode, or is small and cannot be read.
    package static func mayBe(at file: String) -> Bool {
        var status = stat()
        guard stat(file, &status) == 0, (1...32_768).contains(status.st_size) else { return false }
        do {
            var given = try GivenFile(path: file)
            let content = given.takeContent()
            return try parse(content) != nil || content.withBytes { $0.firstRange(of: "PRIVATE KEY-----".utf8) != nil }
                || (try? SecretText.word(content)).map { Redaction.looksSecret($0.text) } == true
        } catch {
            return true
        }
    }

    /// The file as it is; nil when there is none.
    package static func content(_ file: String) throws(StartError) -> Secret? {
        var status = stat()
        let failure = stat(file, &status) == 0 ? 0 : errno
        if failure == ENOENT || failure == ENAMETOOLONG { return nil }
        let target = Path.link(at: file) == nil ? file : Path.target(of: file)
        if failure == EACCES {
            throw StartError(
                "this user cannot reach the master key \(target); run this as the key's owner", .permission)
        }
        try FileCheck.check(
            failure == 0 && access(file, R_OK) != 0 ? target : file, .secret, remedy: "chmod 600 \(file)",
            missing: "restore the master key of this data directory")
        return try SecretFile.content(file, what: "master key")
    }

    package var id: String {
        switch self {
        case .plain(_, let id): id
        case .wrapped(let wrapped): wrapped.id
        }
    }

    package func unlock(_ file: String, _ source: MasterKeySource, _ context: LibraryContext) throws -> FoundMasterKey {
        switch self {
        case .plain(let key, _): return FoundMasterKey(key: key, place: .file(file, isWrapped: false))
        case .wrapped(let wrapped):
            for passphrase in try source.passphrases() {
                guard let key = wrapped.open(passphrase, in: context) else { continue }
                return FoundMasterKey(key: key, place: .file(file, isWrapped: true))
            }
            throw StartError(
                "the passphrase does not decrypt the master key \(file); use the most recently set passphrase, and a copy of the file from after that change",
                .permission)
        }
    }
}
