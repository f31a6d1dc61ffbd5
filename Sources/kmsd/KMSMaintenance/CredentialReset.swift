internal import GRDB
package import KMSStore
package import KMSSupport

/// `kmsd reset-password` and `kmsd reset-totp`, for a user of a data directory that nobody serves.
///
/// Unlike a reset over REST, they need no approval, because the master key decrypts all keys anyway.
package struct CredentialReset: Sendable {
    private let directory: DataDirectory
    private let masterKey: MasterKeySource
    private let user: String?
    /// Gets what went wrong without stopping the reset.
    package var tell: @Sendable (String) -> Void = { _ in }

    /// - Parameter user: the email; nil selects the administrator, if there is only one.
    package init(of user: String?, in directory: DataDirectory, masterKey: MasterKeySource) {
        (self.user, self.directory, self.masterKey) = (user, directory, masterKey)
    }

    package struct Result: Sendable {
        package var email: String
        /// Only when it was made here.
        package var generatedPassword: Secret?
        /// Whether some account lets the user in.
        package var canLogIn: Bool
        package var hadTOTP: Bool
    }

    /// - Parameter password: nil generates one.
    package func setPassword(_ password: Secret?) throws -> Result {
        if let password { try PasswordRules.check(password) }
        let new = try password ?? PasswordRules.make()
        var result = try reset("password") { id, db in
            try UserStore.setPassword(of: id, hash: try PasswordHash.make(new, in: try ProcessContext.get()), in: db)
        }
        if password == nil { result.generatedPassword = new }
        return result
    }

    package func removeTOTP() throws -> Result { try reset("second factor", TOTPStore.remove) }

    private func reset(_ credential: String, _ change: (_ userID: String, Database) throws -> Void) throws -> Result {
        try directory.checkModes()
        let lock = try directory.lock()
        defer { lock.release() }
        let store = try DataStore.open(directory, masterKey: masterKey, tell: tell)
        defer { try? store.pool.close() }
        do {
            let memberships = try store.change(tell: tell) { db in
                let memberships = try find(in: db)
                if let id = memberships.first?.id { try change(id, db) }
                for member in memberships {
                    var event = AuditEvent(system: "The \(credential) of user \(member.email.quoted) was reset")
                    event.acctID = member.acctID
                    try store.keys.chain.append(
                        [event.about(.user, member.id, named: member.email, groups: member.groups.keys.sorted())],
                        in: db)
                }
                return memberships
            }
            return Result(
                email: memberships.first?.email ?? "", canLogIn: memberships.contains(where: \.isEnabled),
                hadTOTP: memberships.first?.totpID != nil)
        } catch let error as DatabaseError {
            throw StartError(cannotWrite: "the database", error, at: directory.databaseFile)
        }
    }

    /// The user's memberships of all accounts.
    private func find(in db: Database) throws -> [UserRecord] {
        let administrators = try UserStore.administrators(in: db)
        let email = user ?? (administrators.count == 1 ? administrators.first : nil)
        if let email, let found = try UserStore.find(email: email, in: db) {
            return try UserStore.memberships(of: found.id, in: db)
        }
        let problem = user.map { "there is no user \($0.quoted)" } ?? "there are \(administrators.count) administrators"
        let more = administrators.count > 10 ? ", …" : ""
        throw StartError(
            "\(problem); select one with --user; "
                + "administrators: \(administrators.prefix(10).joined(separator: ", "))\(more)",
            user == nil ? .usage : .noInput)
    }
}
