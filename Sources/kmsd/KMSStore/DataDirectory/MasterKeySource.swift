package import GRDB
internal import Glibc
package import KMSSupport
internal import OpenSSLCrypto

/// Where the operator keeps the master key.
package struct MasterKeySource: Sendable {
    /// Another file than kmsd's own.
    package var file: String?
    /// The content of that file if it is a pipe, which can be read only once.
    package private(set) var piped: Secret?
    /// 64 hexadecimal digits that came in a variable.
    package var variable: Secret?
    /// The name of that variable, for messages.
    package var variableName = "KMSD_MASTER_KEY"
    /// Asked for when the key is under a passphrase. One of the answers opens it.
    package var passphrases: @Sendable () throws -> [Secret]

    package init(
        file: String? = nil, variable: Secret? = nil,
        passphrases: @escaping @Sendable () throws -> [Secret] = {
            throw StartError("the master key is protected by a passphrase, and none was given", .noInput)
        }
    ) {
        self.file = file
        self.variable = variable
        self.passphrases = passphrases
    }

    /// Lets a command that only reads the key take it from a pipe.
    package func readingPipe() throws(StartError) -> MasterKeySource {
        var status = stat()
        guard let file, stat(file, &status) == 0, status.st_mode & S_IFMT == S_IFIFO else { return self }
        var source = self
        source.piped = try SecretFile.content(file, what: "master key")
        return source
    }

    /// Nil if the file does not exist.
    package func content(of file: String) throws(StartError) -> Secret? {
        guard let piped, file == self.file else { return try MasterKeyFile.content(file) }
        return piped
    }

    /// Nil if the key is in a file.
    package func keyInVariable() throws(StartError) -> FoundMasterKey? {
        guard file == nil, let variable else { return nil }
        guard let key = variable.withBytes({ MasterKey(text: $0) }) else {
            throw StartError(
                "\(variableName) is not a master key: expected 64 hexadecimal digits, as printed by openssl rand -hex 32"
            )
        }
        return FoundMasterKey(key: key, place: .variable(variableName))
    }
}

/// A master key and where it was found.
package struct FoundMasterKey: Sendable {
    package var key: MasterKey
    package var place: Place
    /// Set if the key is not in the file that was named, but beside it.
    package var fallback: Fallback?

    package init(key: MasterKey, place: Place) { (self.key, self.place) = (key, place) }

    package enum Fallback: Sendable {
        /// An interrupted rotation has not moved the key to `file` yet.
        case pending(file: String)
        /// The key is in `FILE.new`, where a rotation of an earlier version or the operator put it.
        case unrecorded(file: String)
    }

    package enum Place: Sendable, Equatable {
        case variable(String)
        case file(String, isWrapped: Bool)

        /// For messages.
        package var description: String {
            switch self {
            case .variable(let name): "in \(name)"
            case .file(let path, _): path
            }
        }
    }

    /// For messages.
    package var name: String { FoundMasterKey.name(place) }

    /// Tells the operator that the named file is not the one to keep a copy of.
    package var fallbackNotice: String? {
        switch fallback {
        case .pending(let file)?, .unrecorded(let file)?:
            "the master key of this data directory is in \(place.description), not in \(file); keep the old key "
                + "elsewhere, then move the new one to \(Path.target(of: file))"
        case nil: nil
        }
    }

    static func name(_ place: Place) -> String { "the master key \(place.description)" }
}

extension DataDirectory {
    /// Finds the master key that belongs to the database: in the file or the variable that the operator named, else in
    /// the directory's `KeyFolder`.
    ///
    /// A rotation that was interrupted leaves two keys, of which the database knows one.
    package func masterKey(from source: MasterKeySource, in db: Database) throws -> FoundMasterKey {
        let id = try DataStore.masterKeyID(in: db)
        let context = try ProcessContext.get()
        if let found = try source.keyInVariable() {
            guard try id == nil || found.key.id(in: context) == id else { throw wrongMasterKey(found.place) }
            return found
        }
        var isForeign = false
        let file = try source.file ?? KeyFolder(of: self).file(for: db)
        if let content = try source.content(of: file).map({ try MasterKeyFile($0, of: file) }) {
            if id == nil || content.id == id { return try content.unlock(file, source, context) }
            isForeign = true
        }
        let replacement = try KeyReplacement.latest(in: db)
        let unrecorded = file + ".new"
        let candidates: [(path: String?, fallback: FoundMasterKey.Fallback)] = [
            (replacement?.newFile(for: file), .pending(file: file)), (unrecorded, .unrecorded(file: file)),
            (replacement?.newFile(for: unrecorded), .pending(file: unrecorded)),
        ]
        for (path, fallback) in candidates {
            // A file that was only partly written is no key, and the database does not name it.
            guard let path, let content = try? MasterKeyFile.read(path), content.id == id else { continue }
            var found = try content.unlock(path, source, context)
            found.fallback = fallback
            return found
        }
        guard isForeign else {
            if file == masterKeyFile, let own = KeyFolder(of: self).files.first, own != file {
                throw StartError("\(file) does not exist; omit --master-key-file, so that \(own) is used", .noInput)
            }
            throw StartError(
                "\(Redaction.path(Path.target(of: file))) does not exist; restore the master key of this data directory, "
                    + "or specify it with --master-key-file or KMSD_MASTER_KEY; without it nothing can be read",
                .noInput)
        }
        throw wrongMasterKey(.file(file, isWrapped: false))
    }

    package func wrongMasterKey(_ place: FoundMasterKey.Place) -> StartError {
        var remedy =
            "restore the correct key, or specify it with --master-key-file; a backup from before a rotation also "
            + "needs the master.key.old-* files, beside the key or the backup. If the key is right, restore an earlier backup"
        if case .variable(let name) = place {
            let own = KeyFolder(of: self).files.first(where: Path.isTaken)
            remedy = "set the correct key" + (own.map { ", or unset \(name), so that \($0) is used" } ?? "")
        }
        return StartError("\(FoundMasterKey.name(place)) does not belong to this data directory or backup; \(remedy)")
    }

    /// Completes or undoes an interrupted rotation, once the key has opened the database.
    ///
    /// If the new key cannot be moved, as on a read-only disk, it is used where it is.
    func settle(
        _ found: FoundMasterKey, after replacement: KeyReplacement?, tell: (String) -> Void
    ) throws -> FoundMasterKey {
        switch (found.place, found.fallback) {
        case (.file(_, let isWrapped), .pending(let file)?):
            guard (try? replacement?.install(at: file, keepingOld: true)) != nil else { break }
            tell("completed an interrupted rotation; keep a copy of the new master key \(file)")
            return FoundMasterKey(key: found.key, place: .file(file, isWrapped: isWrapped))
        case (.file(let file, _), _): try replacement?.discardUnused(for: file, in: self, currentKey: found.key)
        case (.variable, _):
            for file in KeyFolder(of: self).files {
                try replacement?.discardUnused(for: file, in: self, currentKey: found.key)
            }
        }
        if let notice = found.fallbackNotice { tell(notice) }
        return found
    }
}
