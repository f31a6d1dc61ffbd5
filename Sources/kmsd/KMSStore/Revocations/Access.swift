// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
package import FoundationEssentials
internal import GRDB
package import KMSModel
internal import KMSSupport

/// What decides the access of one subject. Its JSON is a storage format, and has no secret in the clear.
package enum Access: Codable, Sendable {
    package enum Kind: String {
        case key, app, member, login, policy, account, plugin, tlsKey, census, service

    }

    /// Nil stands for a deleted subject.
    case app(App?)
    case member(Member?)
    case plugin(PluginUse?)
    case key(Key)
    case login(Login)
    /// A group's approval policy, as it is stored.
    case policy(String?)
    case account(requiresTOTP: Bool)
    case tlsKey(certificate: Data, sealedKey: Data)
    /// The IDs of all apps, members and plugins at the upgrade from a release that recorded no deletion.
    case census(Set<String>, time: Timestamp)
    /// The end of a service's credential. This entry is its only record.
    case endedService

    package struct App: Codable, Sendable {
        let isEnabled: Bool
        let isAdministrative: Bool
        /// Nil stands for all permissions.
        let groups: [String: Set<AppPermission>?]
        let addresses: AddressPolicy
        let credential: AppCredential?
        let certificateHash: Data?
        let secretHash: Data
        var sealedSecret: Data
        let previousHash: Data?
        let previousUntil: Timestamp?
        let votingKeyHash: Data?
    }

    package struct Member: Codable, Sendable {
        let isEnabled: Bool
        let role: AccountRole
        let groups: [String: Set<GroupRole>]
    }

    package struct PluginUse: Codable, Sendable {
        let isEnabled: Bool
        let groups: [String]
    }

    package struct Key: Codable, Sendable {
        /// How much of the object is deleted or erased.
        enum Standing: String, Codable { case present, publicOnly, destroyed, deleted }

        var isEnabled: Bool = true
        var state: ObjectState?
        /// Nil restricts nothing.
        var operations: KeyOperations?
        var group: String?
        var deactivation: Timestamp?
        var compromise: Timestamp?
        /// Both are nil in an entry of release 0.6.0.
        var standing: Standing?
        var name: String?
    }

    package struct Login: Codable, Sendable {
        let passwordHash: String
        let isPasswordSetByAdministrator: Bool
        let totpID: String?
        var sealedTOTP: Data?
    }

    var kind: Kind {
        switch self {
        case .app: .app
        case .member: .member
        case .plugin: .plugin
        case .key: .key
        case .login: .login
        case .policy: .policy
        case .account: .account
        case .tlsKey: .tlsKey
        case .census: .census
        case .endedService: .service
        }
    }

    /// Reads the present access. Returns nil if there is nothing to replay.
    ///
    /// - Parameter previous: reads the subject's last entry.
    init?(_ kind: Kind, of id: String, previous: () throws -> Access?, in db: Database) throws {
        switch kind {
        case .app: self = .app(try AppStore.find(id: id, in: db).map { try App($0, in: db) })
        case .member:
            self = .member(
                try Self.member(id, in: db).map { Member(isEnabled: $0.isEnabled, role: $0.role, groups: $0.groups) })
        case .plugin:
            self = .plugin(try Self.plugin(id, in: db).map { PluginUse(isEnabled: $0.enabled, groups: $0.groups) })
        case .key:
            var last = Key()
            if case .key(let known)? = try previous() { last = known }
            self = .key(Key(try Self.key(id, in: db)?.object, after: last))
        case .login:
            guard let user = try UserStore.memberships(of: id, in: db).first else { return nil }
            self = .login(try Login(user, in: db))
        case .policy:
            let sql = "SELECT approval_policy FROM \"group\" WHERE group_id = ?"
            self = .policy(try Row.fetchOne(db, sql: sql, arguments: [id]).flatMap { $0[0] as String? })
        case .account: self = .account(requiresTOTP: try AccountStore.find(id: id, in: db)?.totpRequired ?? false)
        case .tlsKey:
            guard let row = try TLSIdentityStore.find(.server, in: db) else { return nil }
            self = .tlsKey(certificate: Data(row.certificate), sealedKey: Data(row.sealedKey))
        case .service: self = .endedService
        case .census: self = .census(Set(try Self.deletable(in: db).map(\.id)), time: .now)
        }
    }

    /// The same access with each sealed secret replaced.
    func mappingSecret(of id: String, _ transform: (Data, CryptoEngine.Sealed) throws -> Data) rethrows -> Access {
        switch self {
        case .app(var app?):
            app.sealedSecret = try transform(app.sealedSecret, .appSecret(id: id))
            return .app(app)
        case .login(var login):
            login.sealedTOTP = try login.sealedTOTP.map { try transform($0, .totp(user: id)) }
            return .login(login)
        case .tlsKey(let certificate, let sealedKey):
            let name = TLSIdentityStore.Name.server.rawValue
            return .tlsKey(certificate: certificate, sealedKey: try transform(sealedKey, .tlsKey(name: name)))
        case .app(nil), .member, .plugin, .key, .policy, .account, .census, .endedService: return self
        }
    }

    // MARK: Subjects by their IDs

    static func key(_ kid: String, in db: Database) throws -> KeyRecord? {
        try RowMACs.check(kid, .object, in: db)
        return try Row.fetchOne(db, sql: "SELECT * FROM sobject WHERE kid = ?", arguments: [kid]).map(KeyStore.record)
    }

    /// - Parameter id: those of the user and the account.
    static func member(_ id: String, in db: Database) throws -> UserRecord? {
        let parts = id.split(separator: " ").map(String.init)
        guard parts.count == 2 else { return nil }
        return try UserStore.find(id: parts[0], account: parts[1], in: db)
    }

    static func plugin(_ id: String, in db: Database) throws -> Plugin? {
        try String.fetchOne(db, sql: "SELECT acct_id FROM plugin WHERE plugin_id = ?", arguments: [id])
            .flatMap { try PluginStore.find(id: id, account: $0, in: db) }
    }

    /// The subjects whose deletion is a revocation, each with the access that stands for it.
    static func deletable(in db: Database) throws -> [(id: String, deleted: Access)] {
        let kinds: [(query: String, deleted: Access)] = [
            ("SELECT app_id FROM app", .app(nil)), ("SELECT user_id || ' ' || acct_id FROM member", .member(nil)),
            ("SELECT plugin_id FROM plugin", .plugin(nil)),
        ]
        return try kinds.flatMap { kind in try String.fetchAll(db, sql: kind.query).map { ($0, kind.deleted) } }
    }
}

extension Access.App {
    fileprivate init(_ app: AppRecord, in db: Database) throws {
        func data(_ hash: Secret) -> Data { hash.withBytes { Data($0) } }
        self.init(
            isEnabled: app.enabled, isAdministrative: app.isAdministrative,
            groups: app.groups, addresses: app.addressPolicy,
            credential: app.credential, certificateHash: app.certificateHash.map { Data($0) },
            secretHash: data(app.secretHash), sealedSecret: Data(app.sealedSecret),
            previousHash: app.previous.map { data($0.hash) }, previousUntil: app.previous?.until,
            votingKeyHash: try SuspendedVotes.votingKeyHash(of: app.id, in: db).map(data))
    }
}

extension Access.Key {
    /// What an erasure has taken along stays as it was last recorded, so that older data can still recover the key.
    ///
    /// - Parameter object: nil if it is erased.
    fileprivate init(_ object: Sobject?, after last: Access.Key) {
        self = last
        standing = object.map(Standing.init) ?? .deleted
        guard let whole = object?.restored else { return }
        isEnabled = whole.enabled
        group = whole.groupID
        deactivation = whole.deactivationDate
        compromise = whole.compromiseDate
        name = whole.name
        if whole.state != .destroyed { state = whole.state }
        operations = whole.keyOps
        guard whole.publicOnly else { return }
        let before = last.operations?.values ?? Set(KeyOperation.allCases)
        operations?.values.formUnion(before.subtracting(whole.publicOperations))
    }
}

extension Access.Key.Standing {
    init(_ object: Sobject) {
        if object.isDeleted {
            self = .deleted
        } else if object.state == .destroyed {
            self = .destroyed
        } else {
            self = object.publicOnly ? .publicOnly : .present
        }
    }
}

extension Access.Login {
    fileprivate init(_ user: UserRecord, in db: Database) throws {
        self.init(
            passwordHash: user.passwordHash, isPasswordSetByAdministrator: user.isPasswordSetByAdministrator,
            totpID: user.totpID,
            sealedTOTP: try Data.fetchOne(
                db, sql: "SELECT sealed_state FROM totp WHERE user_id = ?", arguments: [user.id]))
    }
}
