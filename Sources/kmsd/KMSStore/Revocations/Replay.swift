// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import FoundationEssentials
package import GRDB
package import KMSModel
internal import KMSSupport

/// Takes away in older data what was taken away later. It grants no permission, but a credential is replaced by its
/// successor, and a deleted key that was restored later is restored again.
package struct Replay {
    private let keys: StoreKeys
    private let db: Database
    private let earlierKeys: [MasterKey]

    /// - Parameter earlierKeys: the master keys that were current when earlier entries were made.
    package init(with keys: StoreKeys, earlierKeys: [MasterKey] = [], in db: Database) {
        (self.keys, self.earlierKeys, self.db) = (keys, earlierKeys, db)
    }

    /// Applies the entries that the database lacks, and audits them.
    ///
    /// - Parameters:
    ///   - time: when the data was current.
    ///   - applies: false only stores the entries, so that no start applies them either.
    /// - Returns: a line for each subject that changes, or would change.
    package func run(_ entries: [Revocations.Entry], at time: Timestamp = .now, applies: Bool = true) throws -> [String]
    {
        let (changes, events) = try apply(entries, at: time, applies: applies)
        if !events.isEmpty { try keys.chain.append(events, in: db) }
        return changes
    }

    /// The same for a server, which appends the audit records itself.
    package func apply(_ entries: [Revocations.Entry], at time: Timestamp = .now, applies: Bool = true) throws -> (
        changes: [String], events: [AuditEvent]
    ) {
        let earlier = try earlierKeys.map { try CryptoEngine(masterKey: $0, in: keys.engine.context) }
        try keys.revocations.reseal(by: keys.engine, from: earlier, in: db)
        let missing = try keys.revocations.missing(of: entries, at: time, in: db).map {
            try Revocations.resealed($0, by: keys.engine, from: earlier) ?? $0
        }
        guard !missing.isEmpty else { return ([], []) }
        var changes: [String] = []
        try db.inSavepoint {
            changes = try missing.flatMap { try apply($0.access, to: $0.id) }
            return applies ? .commit : .rollback
        }
        // These changes are no new revocations. A newer backup would otherwise lose what this one never had.
        try Revocations.forgetNoted(in: db)
        for entry in missing { try keys.revocations.store(entry, in: db) }
        let opening = applies ? "Revoked again" : "Not revoked again"
        return (changes, changes.map { AuditEvent(system: "\(opening): \($0)") })
    }

    private func apply(_ access: Access, to id: String) throws -> [String] {
        let subject: String
        let changes: [String]
        switch access {
        case .key(let latest):
            // Release 0.6.0 has recorded certificates too.
            guard let key = try Access.key(id, in: db), key.object.objType != .certificate else { return [] }
            (subject, changes) = ("key \(key.object.quotedLabel)", try KeyReplay(db: db).apply(latest, to: key))
        case .app(let latest):
            guard let app = try AppStore.find(id: id, in: db) else { return [] }
            (subject, changes) = ("app \(app.name.quoted)", try restrict(app, to: latest))
        case .member(let latest):
            guard let user = try Access.member(id, in: db) else { return [] }
            (subject, changes) = ("user \(user.email.quoted)", try restrict(user, to: latest))
        case .login(let latest):
            guard let user = try UserStore.memberships(of: id, in: db).first else { return [] }
            (subject, changes) = ("user \(user.email.quoted)", try replaceLogin(of: user, by: latest))
        case .plugin(let latest):
            guard let plugin = try Access.plugin(id, in: db) else { return [] }
            (subject, changes) = ("plugin \(plugin.name.quoted)", try restrict(plugin, to: latest))
        case .policy(let latest): return try latest.map { try guardGroup(id, by: $0) } ?? []
        case .account(let requiresTOTP):
            guard requiresTOTP, var account = try AccountStore.find(id: id, in: db), account.totpRequired != true else {
                return []
            }
            account.totpRequired = true
            try AccountStore.update(account, in: db)
            return ["account \(account.name.quoted): requires a second factor"]
        case .tlsKey(let certificate, let sealedKey):
            guard let box = known(sealedKey) else {
                return ["kmsd's TLS key: still the old one; run kmsd rotate-tls-key"]
            }
            try TLSIdentityStore.set(
                .server, .init(certificate: Array(certificate), sealedKey: box), in: db)
            return ["kmsd's TLS key: replaced"]
        case .endedService: return []
        case .census(let ids, _):
            return try Access.deletable(in: db).filter { !ids.contains($0.id) }.flatMap {
                try apply($0.deleted, to: $0.id)
            }
        }
        return changes.isEmpty ? [] : ["\(subject): \(changes.joined(separator: ", "))"]
    }

    /// An entry's sealed secret; nil if the master key of its time is unknown.
    private func known(_ box: Data) -> [UInt8]? { box.isEmpty ? nil : Array(box) }

    /// Returns false, with nothing changed, if the older data cannot do without the subject, such as its last administrator.
    private func attempt(_ change: () throws -> Void) throws -> Bool {
        do {
            try db.inSavepoint {
                try change()
                return .commit
            }
            return true
        } catch let error as KMSError where error.status == .conflict {
            return false
        }
    }

    // MARK: Groups and plugins

    private func guardGroup(_ id: String, by text: String) throws -> [String] {
        let policy = try StoredJSON.value(ApprovalPolicy.self, text)
        guard
            let account = try String.fetchOne(
                db, sql: "SELECT acct_id FROM \"group\" WHERE group_id = ?", arguments: [id]),
            var group = try GroupStore.find(id: id, account: account, in: db), group.approvalPolicy != policy
        else { return [] }
        // Such a group would be locked for good.
        guard try policy.isSatisfied(by: ApproverStore.able(policy.approvers, account: account, in: db)) else {
            return ["group \(group.name.quoted): this data lacks its later approvers; set its approval policy again"]
        }
        group.approvalPolicy = policy
        try GroupStore.update(group, in: db)
        return ["group \(group.name.quoted): its later approval policy"]
    }

    private func restrict(_ old: Plugin, to latest: Access.PluginUse?) throws -> [String] {
        guard let latest else {
            try PluginStore.delete(old.pluginID, in: db)
            return ["deleted"]
        }
        var plugin = old
        plugin.enabled = old.enabled && latest.isEnabled
        plugin.groups = old.groups.filter(latest.groups.contains)
        if let group = plugin.defaultGroup, !plugin.groups.contains(group) { plugin.defaultGroup = plugin.groups.first }
        guard plugin.enabled != old.enabled || plugin.groups != old.groups else { return [] }
        try PluginStore.update(plugin, in: db)
        return [plugin.enabled ? "fewer groups" : "disabled"]
    }

    // MARK: Apps

    private func restrict(_ old: AppRecord, to latest: Access.App?) throws -> [String] {
        var app = old
        guard let latest else {
            if try attempt({ try AppStore.delete(old, in: db) }) { return ["deleted"] }
            app.enabled = false
            try AppCredentials(engine: keys.engine).set(nil, size: nil, migration: nil, of: &app)
            try AppStore.update(app, in: db)
            return ["disabled, because an approval policy needs it"]
        }
        var changes = try replaceCredential(of: &app, by: latest)
        if app.enabled, !latest.isEnabled {
            app.enabled = false
            changes.append("disabled")
        }
        app.isAdministrative = old.isAdministrative && latest.isAdministrative
        let all = Set(AppPermission.allCases)
        for (group, granted) in old.groups {
            guard let remaining = latest.groups[group] else {
                app.groups.removeValue(forKey: group)
                continue
            }
            let kept = (granted ?? all).intersection(remaining ?? all)
            if kept != granted ?? all { app.groups[group] = kept }
        }
        if let group = app.defaultGroup, !app.groups.keys.contains(group) { app.defaultGroup = app.groups.keys.min() }
        if app.groups != old.groups || app.isAdministrative != old.isAdministrative {
            changes.append("fewer permissions")
        }
        if latest.addresses != .allowAll, latest.addresses != app.addressPolicy {
            app.addressPolicy = latest.addresses
            changes.append("its later addresses")
        }
        if !changes.isEmpty { try AppStore.update(app, in: db) }
        return changes
    }

    private func replaceCredential(of app: inout AppRecord, by latest: Access.App) throws -> [String] {
        guard !app.secretHash.equals(Secret(latest.secretHash)) else { return [] }
        if let hash = latest.votingKeyHash, try !SuspendedVotes.contains(app.id, in: db) {
            try SuspendedVotes.insert(app.id, votingKeyHash: Secret(hash), in: db)
        }
        guard let box = known(latest.sealedSecret) else {
            try AppCredentials(engine: keys.engine).set(nil, size: nil, migration: nil, of: &app)
            return ["a new API key, which kmsctl app show-key prints"]
        }
        (app.secretHash, app.sealedSecret) = (Secret(latest.secretHash), box)
        (app.credential, app.certificateHash) = (latest.credential, latest.certificateHash.map(Array.init))
        app.previous = nil
        if let hash = latest.previousHash, let until = latest.previousUntil {
            app.previous = .init(hash: Secret(hash), until: until)
        }
        return ["its later credential"]
    }

    // MARK: Users

    private func restrict(_ old: UserRecord, to latest: Access.Member?) throws -> [String] {
        guard let latest else {
            if try attempt({ try UserStore.removeMember(old, in: db) }) { return ["removed"] }
            return try lockOut(old)
        }
        var user = old
        user.isEnabled = old.isEnabled && latest.isEnabled
        let ranks: [AccountRole] = [.member, .auditor, .administrator]
        user.role = ranks.first { $0 == old.role || $0 == latest.role } ?? .member
        if latest.role != .administrator {
            user.groups = old.groups.reduce(into: [:]) { groups, grant in
                let roles = grant.value.intersection(latest.groups[grant.key] ?? [])
                if !roles.isEmpty { groups[grant.key] = roles }
            }
        }
        guard user != old else { return [] }
        guard try attempt({ try UserStore.update(user, in: db) }) else { return try lockOut(old) }
        return [user.isEnabled ? "fewer rights" : "disabled"]
    }

    private func replaceLogin(of user: UserRecord, by latest: Access.Login) throws -> [String] {
        var changes: [String] = []
        if user.passwordHash != latest.passwordHash {
            try UserStore.setPassword(
                of: user.id, hash: latest.passwordHash, byAdministrator: latest.isPasswordSetByAdministrator, in: db)
            changes.append("the later password")
        }
        guard user.totpID != latest.totpID else { return changes + (try spendRecoveryCodes(of: user, like: latest)) }
        try TOTPStore.remove(of: user.id, in: db)
        guard let sealed = latest.sealedTOTP else { return changes + ["no second factor"] }
        guard let box = known(sealed) else { return try lockOut(user) }
        try db.execute(sql: "INSERT INTO totp VALUES (?, ?, ?)", arguments: [user.id, latest.totpID, Data(box)])
        return changes + ["the later second factor"]
    }

    private func spendRecoveryCodes(of user: UserRecord, like latest: Access.Login) throws -> [String] {
        guard let sealed = latest.sealedTOTP, let box = known(sealed),
            let later = SecondFactor(encoded: try keys.engine.open(box, as: .totp(user: user.id))),
            let old = try TOTPStore.find(of: user, keys.engine, in: db), later.recoveryCodesLeft < old.recoveryCodesLeft
        else { return [] }
        try TOTPStore.save(later, of: user, keys.engine, in: db)
        return ["fewer recovery codes"]
    }

    private func lockOut(_ user: UserRecord) throws -> [String] {
        try UserStore.setPassword(of: user.id, hash: UserStore.lockedHash, in: db)
        return ["locked out until you run kmsd reset-password"]
    }
}
