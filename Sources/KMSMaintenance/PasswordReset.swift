internal import GRDB
package import KMSStore
package import KMSSupport

/// `kmsd reset-password`: a new password for a user of a data directory that nobody serves.
///
/// It asks for no approval, unlike the reset over REST: whoever has the master key has all keys anyway.
package struct PasswordReset: Sendable {
    package var directory: DataDirectory
    package var masterKey: MasterKeySource
    /// Email; nil: the administrator, if there is only one.
    package var user: String?
    /// nil: one is made.
    package var password: Secret?

    package init(in directory: DataDirectory, masterKey: MasterKeySource) {
        self.directory = directory
        self.masterKey = masterKey
    }

    package struct Result: Sendable {
        package var email: String
        /// Only when it was made here.
        package var generatedPassword: Secret?
        /// Whether some account lets the user in.
        package var canLogIn: Bool
    }

    package func run() throws -> Result {
        if let password { try PasswordRules.check(password) }
        try directory.checkModes()
        try directory.lock()
        let store = try DataStore.open(directory, masterKey: masterKey)
        defer { try? store.pool.close() }
        let generated = password == nil ? try PasswordRules.make() : nil
        let hash = try PasswordHash.make(password ?? generated ?? Secret(""), in: try ProcessContext.get())
        do {
            let memberships = try store.pool.write { db in
                let memberships = try find(in: db)
                for member in memberships {
                    try UserStore.setPassword(of: member.id, hash: hash, in: db)
                    var event = AuditEvent(system: "The password of user \(member.email.quoted) was reset")
                    event.acctID = member.acctID
                    try store.keys.chain.append([event.about(member.id, groups: member.groups.keys.sorted())], in: db)
                }
                return memberships
            }
            return Result(
                email: memberships.first?.email ?? "", generatedPassword: generated,
                canLogIn: memberships.contains(where: \.isEnabled))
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
