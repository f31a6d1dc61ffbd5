internal import FortanixAPI
internal import GRDB
internal import Glibc
package import KMSStore
package import KMSSupport
internal import OpenSSLCrypto

/// `kmsd init`: a data directory with master key, account, first administrator and a CA of its own.
package struct Initialization: Sendable {
    package var directory: DataDirectory
    package var account = "default"
    package var adminEmail = "admin@localhost"
    /// nil: one is made.
    package var adminPassword: Secret?
    package var newMasterKey = NewMasterKey.file
    /// Where to write it instead of into the `KeyFolder`.
    package var masterKeyFile: String?
    /// Names and addresses in the server certificate, beside localhost; empty: that of this machine.
    package var hosts: [String] = []

    package init(directory: DataDirectory) { self.directory = directory }

    package struct Result: Sendable {
        /// Only when it was made here.
        package var generatedPassword: Secret?
        package var accountID: String
        package var hosts: [String]
        /// Nil if the key is in a variable.
        package var masterKeyFile: String?
    }

    package func run() throws -> Result {
        try check()
        do {
            return try DirectoryClaim(directory, for: .initialize).fill(fill)
        } catch let error as DatabaseError {
            throw StartError(
                cannotWrite: "the database \(directory.databaseFile)", error, at: directory.databaseFile)
        }
    }

    private func check() throws(StartError) {
        try directory.checkName()
        if let masterKeyFile { _ = try OutputFile.place(masterKeyFile, outsideOf: directory) }
        guard adminEmail.contains("@"), !adminEmail.contains(where: { $0.isWhitespace || $0 == ":" }) else {
            throw StartError("\"\(adminEmail)\" is not an email address; write it as name@host", .usage)
        }
        if let adminPassword { try PasswordRules.check(adminPassword) }
        guard !adminEmail.unicodeScalars.contains(where: FieldRules.isDeceptive) else {
            throw StartError("the administrator's email address contains a control character", .usage)
        }
        do throws(KMSError) {
            _ = try FieldRules.name(account)
        } catch {
            throw StartError("invalid --account name: \(error.message)", .usage)
        }
        for host in hosts where !ServerNames.isPossible(host) {
            throw StartError("--host \(host.quoted) is not \(ServerNames.form)", .usage)
        }
    }

    private func fill() throws -> Result {
        let context = try ProcessContext.get()
        let masterKey = try newMasterKey.key(in: context)
        try directory.makeDatabaseFile()
        try DatabaseQueue(path: directory.databaseFile).writeWithoutTransaction(KMSDatabase.makeShrinkable)
        let pool = try KMSDatabase.open(directory.databaseFile)

        let generated = adminPassword == nil ? try PasswordRules.make() : nil
        let password = adminPassword ?? generated ?? Secret("")
        let account = Account(acctID: newID(), name: account, createdAt: .now)
        let user = UserRecord(
            id: newID(), acctID: account.acctID, email: adminEmail.lowercased(),
            passwordHash: try PasswordHash.make(password, in: context), createdAt: .now)
        let names = ServerNames(hosts)
        let authority = try CertificateAuthority.make(in: context)
        let server = try authority.issue(for: names)
        try pool.write { db in
            let keys = try StoreKeys.make(masterKey, in: db)
            let engine = keys.engine
            try SettingStore.set(.hosts, Array(names.all.joined(separator: "\n").utf8), in: db)
            try TLSIdentityStore.set(.authority, try authority.identity.sealed(.authority, by: engine), in: db)
            try TLSIdentityStore.set(.server, try server.sealed(.server, by: engine), in: db)
            try RetentionFile(in: directory).create(in: db)
            try AccountStore.insert(account, in: db)
            try UserStore.insert(user, in: db)
            let message = "Account \(account.name.quoted) and administrator \(user.email.quoted) created"
            try keys.chain.append(
                [
                    AuditEvent(.administrative, message, by: .user(Shared(user))).about(
                        .account, account.acctID, named: account.name)
                ], in: db)
        }
        // Everything into the main file, so that the directory can be copied as it is.
        try pool.writeWithoutTransaction { db in _ = try db.checkpoint(.truncate) }
        try pool.close()
        try directory.write(Secret(try authority.identity.certificate.pem()), to: directory.authorityFile, mode: 0o644)
        try directory.makeJournal()
        try BackupKey(masterKey).save(in: directory)
        return Result(
            generatedPassword: generated, accountID: account.acctID, hosts: names.all,
            masterKeyFile: try newMasterKey.text(of: masterKey, in: context).map(store))
    }

    private func store(_ key: Secret) throws -> String {
        guard let masterKeyFile else { return try KeyFolder(of: directory).store(key) }
        // A key in memory is there on purpose, until the operator has sealed it.
        let folder = Path.parent(of: masterKeyFile)
        if Mount(of: folder)?.lifetime != .boot { try directory.requireLasting(keyFolder: folder) }
        try directory.write(key, to: masterKeyFile, mode: 0o600)
        try? FileCheck.sync(Path.parent(of: masterKeyFile))
        return masterKeyFile
    }
}
