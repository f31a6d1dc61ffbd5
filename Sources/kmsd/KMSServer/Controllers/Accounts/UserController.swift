internal import FortanixAPI
internal import GRDB
internal import Hummingbird
internal import KMSStore
internal import KMSSupport

/// /sys/v1/users: the members of an account.
struct UserController {
    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.on(.get, "/sys/v1/users") { request, _, principal in try await list(Query(request), principal) }
        routes.on(.post, "/sys/v1/users") { request, context, principal in
            try Policy.check(principal, may: .changeUsers)
            return try await create(try UserChange(try await request.json(UserRequest.self)), context, principal)
        }
        routes.on(.post, "/sys/v1/users/invite") { request, context, principal in
            try Policy.check(principal, may: .changeUsers)
            return try await invite(try UserChange(try await request.json(UserRequest.self)), context, principal)
        }
        routes.on(.get, "/sys/v1/users/:id") { _, context, principal in
            try .json(try await user(context, principal).wire)
        }
        routes.on(.patch, "/sys/v1/users/:id") { request, context, principal in
            let user = try await user(context, principal)
            let change = try UserChange(try await request.json(UserRequest.self))
            if user.id != principal.id || !change.isPersonal { try Policy.check(principal, may: .changeUsers) }
            guard user.id != principal.id || change.newPassword == nil else {
                throw KMSError.conflict(
                    "Changing your own password needs the current one; use kmsctl password without --user, or "
                        + "POST /sys/v1/users/change_password")
            }
            return try await update(user, change, context, principal)
        }
        // The second path is DSM's.
        for path in ["/sys/v1/users/:id", "/sys/v1/users/:id/accounts"] {
            routes.on(.delete, path) { _, context, principal in
                let user = try await user(context, principal)
                try Policy.check(principal, may: .changeUsers)
                return try await delete(user, context, principal)
            }
        }
        routes.on(.delete, "/sys/v1/users/:id/totp") { _, context, principal in
            let user = try await user(context, principal)
            try Policy.check(principal, may: .changeUsers)
            guard user.id != principal.id else {
                throw KMSError.conflict(
                    "Changing your own second factor needs a code; use the console or kmsctl login --enroll-totp")
            }
            return try await resetTOTP(of: user, context, principal)
        }
        routes.on(.get, "/sys/v1/users/:id/accounts") { _, context, principal in
            let user = try await user(context, principal)
            // Of others, only what they are here: an account does not tell of another.
            let all = user.id == principal.id ? try await core.authenticator.memberships(of: user.id) : [user]
            return try .json(all.flagsByAccount)
        }
    }

    private func list(_ query: Query, _ principal: Principal) async throws -> Response {
        try Policy.check(principal, may: .readUsers)
        let listing = try Listing(query, names: ("user_id", "user_email"))
        if let account = query.text("acct_id")?.lowercased(), account != principal.acctID {
            throw KMSError.noSuchAccount
        }
        let group = query.text("group_id")?.lowercased()
        let filter = try query.text("filter").map { text throws(KMSError) in try ListFilter.ofUsers(text) }
        return try await listing.answer(core.pool) { range, db, add in
            try UserStore.forEach(range, filter, account: principal.acctID, in: db) { user in
                guard Policy.isVisible(user, to: principal), group.map({ user.groups[$0] != nil }) ?? true else {
                    return true
                }
                return add(.init(id: user.id, name: user.email))
            }
        } item: { id, db in
            try UserStore.find(id: id, account: principal.acctID, in: db)?.wire
        }
    }

    private func create(
        _ change: UserChange, _ context: KMSContext, _ principal: Principal
    ) async throws -> Response {
        let email = try change.email()
        guard let password = change.newPassword else {
            throw KMSError.badRequest("Field \"user_password\" is missing: the new user logs in with it")
        }
        var user = UserRecord(
            id: newID(), acctID: principal.acctID, email: email,
            passwordHash: try await hash(password, "user_password"),
            createdAt: .now)
        user.isPasswordSetByAdministrator = true
        user.role = .member
        let created = try await core.change(by: principal, context) { [user] db in
            var user = user
            try change.apply(to: &user, in: db)
            try UserStore.insert(user, in: db)
            return (user, event("created as \(user.role.rawValue)", user, context, principal))
        }
        return try .json(created.wire, status: .created)
    }

    /// kmsd sends no mail, so the invitation of a new address needs a password. An existing user keeps the password.
    private func invite(
        _ change: UserChange, _ context: KMSContext, _ principal: Principal
    ) async throws -> Response {
        let email = try change.email()
        if change.newPassword != nil,
            try await core.pool.read({ db in try UserStore.find(email: email, in: db) == nil })
        {
            return try await create(change, context, principal)
        }
        let invited = try await core.change(by: principal, context) { db in
            guard var user = try UserStore.find(email: email, in: db) else {
                throw KMSError.notFound(
                    "user does not exist; POST /sys/v1/users creates one with a password (kmsd sends no email)")
            }
            user.acctID = principal.acctID
            user.role = .member
            user.isEnabled = true
            user.isPending = true
            user.groups = [:]
            try change.apply(to: &user, in: db)
            try UserStore.insertMember(user, in: db)
            return (user, event("invited as \(user.role.rawValue)", user, context, principal))
        }
        return try .json(invited.wire, status: .created)
    }

    private func update(
        _ user: UserRecord, _ change: UserChange, _ context: KMSContext, _ principal: Principal
    ) async throws -> Response {
        var hash: String?
        if let password = change.newPassword { hash = try await self.hash(password, "user_password") }
        let updated = try await core.change(by: principal, context) { [core, hash] db in
            guard var user = try UserStore.find(id: user.id, account: user.acctID, in: db) else {
                throw KMSError.noSuchUser
            }
            if change.touchesPerson, user.id != principal.id { try checkOwner(of: user, in: db) }
            let snapshot = try AuditSnapshot(user.wire)
            try change.apply(to: &user, in: db)
            try UserStore.update(user, in: db)
            if let hash {
                try Policy.checkApproval(principal, credentialOf: user.id, core.guardedGroups)
                try UserStore.setPassword(of: user.id, hash: hash, in: db)
            }
            let verb = "updated (\(user.flags.joined(separator: " ")))" + (hash == nil ? "" : ", with a new password")
            let changes = try AuditSnapshot(user.wire).changes(since: snapshot)
            if hash != nil { user.isPasswordSetByAdministrator = true }
            return (user, event(verb + changes, user, context, principal))
        }
        if hash != nil { core.sessions.endAll(of: .user(updated.id)) }
        if !updated.isEnabled { await endSessions(of: updated) }
        return try .json(updated.wire)
    }

    /// Removes a second factor, under the same rules as setting the password.
    private func resetTOTP(of user: UserRecord, _ context: KMSContext, _ principal: Principal) async throws -> Response
    {
        try await core.change(by: principal, context) { [core] db in
            guard let user = try UserStore.find(id: user.id, account: user.acctID, in: db) else {
                throw KMSError.noSuchUser
            }
            try checkOwner(of: user, in: db)
            guard user.totpID != nil else { throw KMSError.noSecondFactor }
            try Policy.checkApproval(principal, credentialOf: user.id, core.guardedGroups)
            try TOTPStore.remove(of: user.id, in: db)
            return ((), event("had the second factor reset", user, context, principal))
        }
        core.sessions.endAll(of: .user(user.id))
        return .noContent
    }

    /// Revokes the sessions of a user who was disabled or removed. Only access to other accounts remains.
    private func endSessions(of user: UserRecord) async {
        core.sessions.endAll(of: .user(user.id), in: user.acctID)
        let memberships = (try? await core.authenticator.memberships(of: user.id)) ?? []
        if !memberships.contains(where: { $0.acctID != user.acctID && $0.isEnabled }) {
            core.sessions.endAll(of: .user(user.id))
        }
    }

    /// What all accounts of a user share is not for the administrators of one of them. An invitation that is not accepted
    /// gives the inviting account no control, and takes none from the user's own.
    private func checkOwner(of user: UserRecord, in db: Database) throws {
        let others = try UserStore.memberships(of: user.id, in: db).filter { $0.acctID != user.acctID }
        guard others.contains(where: { user.isPending || !$0.isPending }) else { return }
        throw KMSError.forbidden(
            "Requested operation is not allowed: the user belongs to other accounts, too, and changes the password, "
                + "the second factor and the names alone")
    }

    private func delete(_ user: UserRecord, _ context: KMSContext, _ principal: Principal) async throws -> Response {
        try await core.change(by: principal, context) { db in
            try UserStore.removeMember(user, in: db)
            return ((), event("removed from the account", user, context, principal))
        }
        await endSessions(of: user)
        return .noContent
    }

    private func hash(_ password: String, _ field: String) async throws -> String {
        let secret = try UserChange.checkPassword(password, field: field)
        return try await core.blocking.runIfActive { [context = core.engine.context] in
            try PasswordHash.make(secret, in: context)
        }
    }

    private func user(_ context: KMSContext, _ principal: Principal) async throws -> UserRecord {
        try Policy.check(principal, may: .readUsers)
        guard let user = try await core.authenticator.user(context.pathID, principal.acctID),
            Policy.isVisible(user, to: principal)
        else { throw KMSError.noSuchUser }
        return user
    }

    private func event(
        _ verb: String, _ user: UserRecord, _ context: KMSContext, _ principal: Principal
    ) -> AuditEvent {
        AuditEvent(.administrative, "User \(user.email.quoted) \(verb)", by: principal, context)
            .about(.user, user.id, named: user.email, groups: user.groups.keys.sorted())
    }
}

extension KMSError {
    static var noSuchUser: KMSError { notFound("user does not exist") }
}

extension [UserRecord] {
    /// GET /sys/v1/users/accounts.
    var flagsByAccount: [String: [String]] { Dictionary(map { ($0.acctID, $0.flags) }, uniquingKeysWith: { $1 }) }
}

extension KMSContext {
    /// What the path names.
    var pathID: String { parameters.get("id")?.lowercased() ?? "" }
}
