// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import FoundationEssentials
package import GRDB
internal import KMSModel
package import KMSSupport
package import OpenSSLCrypto

/// The record of what takes access away, so that older data can catch up with it.
///
/// The table `revocation` has the latest `Access` of everything whose access has ever changed. Each entry is a line with
/// its own MAC, so that it can be trusted in `RevocationFile` and in a damaged database.
package struct Revocations: Sendable {
    package struct Entry: Codable, Sendable {
        /// Grows with each entry, and with the clock, because a restore can lose the last one.
        let sequence: Int64
        let id: String
        var access: Access

        var subject: String { "\(access.kind.rawValue) \(id)" }

        /// Passwords come first, so that none undoes a lockout. Deletions come next, because they free names.
        var step: Int {
            switch access {
            case .login: 0
            case .key(let key) where key.standing == .deleted: 1
            default: 2
            }
        }
    }

    /// The sequence number of all entries that the upgrade to this format has made.
    static var upgradeSequence: Int64 { 1 }

    private let hash: KeyedHash

    /// - Parameter key: the audit log's, which outlives a master key.
    package init(key: Secret, in context: LibraryContext) throws(CryptoError) {
        hash = try KeyedHash(
            key: KeyDerivation.hkdf(key, info: "kms-pkcs11 kmsd revocation 1", in: context), in: context)
    }

    /// Tells this KMS from others that share a folder.
    var kmsID: String { Hex.text(hash.code([]).prefix(6)) }

    // MARK: Recording

    /// From now on, this connection notes whose access its statements change.
    static func addTriggers(to db: Database) throws {
        try db.execute(sql: "CREATE TEMP TABLE IF NOT EXISTS changed_access (kind TEXT, id TEXT)")
        func differs(_ expression: String) -> String {
            "\(expression.replacing("@", with: "old")) IS NOT \(expression.replacing("@", with: "new"))"
        }
        func field(_ path: String) -> String { "json_extract(@.attributes, '$.\(path)')" }
        let keyFields = [
            "state", "key_ops", "deactivation_date", "group_id", "enabled", "public_only",
            "scheduled_deletion.was_enabled", "scheduled_deletion.keeps_object",
        ]
        // A certificate grants nothing, and older data needs the one that a renewal has retired. An erasure ends a
        // deletion that was recorded.
        let keyChange = """
            old.obj_type <> '\(ObjectType.certificate.rawValue)' AND NOT \(differs("@.sealed_value"))
            AND (\(keyFields.map(field).map(differs).joined(separator: " OR ")))
            """
        let member = "old.user_id || ' ' || old.acct_id"
        let newFactor = "NOT EXISTS (SELECT 1 FROM totp WHERE user_id = new.user_id AND totp_id = new.totp_id)"
        let triggers: [(event: String, kind: Access.Kind, id: String)] = [
            ("AFTER UPDATE OF attributes ON main.sobject WHEN \(keyChange)", .key, "old.kid"),
            ("AFTER UPDATE OF enabled ON main.app", .app, "old.app_id"),
            ("AFTER DELETE ON main.app", .app, "old.app_id"),
            ("AFTER UPDATE ON main.member", .member, member),
            ("AFTER DELETE ON main.member", .member, member),
            ("AFTER UPDATE OF password_hash ON main.user", .login, "old.user_id"),
            ("BEFORE INSERT ON main.totp WHEN \(newFactor)", .login, "new.user_id"),
            ("AFTER DELETE ON main.totp", .login, "old.user_id"),
            ("AFTER UPDATE ON main.\"group\" WHEN \(differs("@.approval_policy"))", .policy, "old.group_id"),
            ("AFTER UPDATE ON main.account WHEN \(differs("@.totp_required"))", .account, "old.acct_id"),
            ("AFTER UPDATE OF name ON main.plugin", .plugin, "old.plugin_id"),
            ("AFTER DELETE ON main.plugin", .plugin, "old.plugin_id"),
        ]
        for (number, trigger) in triggers.enumerated() {
            try db.addTrigger(
                "access_\(number)", trigger.event,
                "INSERT INTO changed_access VALUES ('\(trigger.kind.rawValue)', \(trigger.id));")
        }
    }

    /// Notes a change that no trigger sees.
    package static func note(_ kind: Access.Kind, _ id: String, in db: Database) throws {
        try db.execute(sql: "INSERT INTO changed_access VALUES (?, ?)", arguments: [kind.rawValue, id])
    }

    /// Records what an earlier release may have revoked, for a restore of one of its backups.
    func recordUpgrade(in db: Database) throws {
        try db.execute(
            sql: """
                INSERT INTO changed_access
                SELECT 'census', '' UNION ALL SELECT 'app', app_id FROM app
                UNION ALL SELECT 'member', user_id || ' ' || acct_id FROM member UNION ALL SELECT 'login', user_id FROM user
                UNION ALL SELECT 'policy', group_id FROM "group" UNION ALL SELECT 'account', acct_id FROM account
                UNION ALL SELECT 'plugin', plugin_id FROM plugin
                UNION ALL SELECT 'key', kid FROM sobject WHERE json_extract(attributes, '$.enabled') = 0
                    OR json_extract(attributes, '$.state') IN ('Deactivated', 'Compromised')
                """)
        for (id, access) in try takeNoted(in: db) {
            try store(Entry(sequence: Self.upgradeSequence, id: id, access: access), in: db)
        }
    }

    /// Stores the noted changes, as the last step of their transaction.
    ///
    /// - Returns: whether there were any.
    @discardableResult
    package func record(in db: Database) throws -> Bool {
        let noted = try takeNoted(in: db)
        guard !noted.isEmpty else { return false }
        let last = max(try Self.lastSequence(in: db), Int64(Date.now.timeIntervalSince1970 * 1e6))
        for (sequence, (id, access)) in zip((last + 1)..., noted) {
            try store(Entry(sequence: sequence, id: id, access: access), in: db)
        }
        return true
    }

    private func takeNoted(in db: Database) throws -> [(id: String, access: Access)] {
        let noted = try Row.fetchAll(db.cachedStatement(sql: "SELECT DISTINCT kind, id FROM changed_access"))
        if !noted.isEmpty { try Self.forgetNoted(in: db) }
        return try noted.compactMap { row in
            guard let kind = Access.Kind(rawValue: row[0]) else { return nil }
            let id: String = row[1]
            let previous = { try self.stored("\(kind.rawValue) \(id)", in: db)?.access }
            return try Access(kind, of: id, previous: previous, in: db).map { (id, $0) }
        }
    }

    static func forgetNoted(in db: Database) throws { try db.execute(sql: "DELETE FROM changed_access") }

    func store(_ entry: Entry, in db: Database) throws {
        try db.execute(
            sql: "REPLACE INTO revocation VALUES (?, ?, ?)",
            arguments: [entry.sequence, entry.subject, try line(entry)])
    }

    func line(_ entry: Entry) throws -> String {
        let json = try StoredJSON.text(entry)
        return Hex.text(hash.code(Array(json.utf8))) + " " + json
    }

    // MARK: After a rotation

    /// Brings the secrets in the stored entries under the present master key.
    package func reseal(by engine: CryptoEngine, from earlier: [CryptoEngine], in db: Database) throws {
        for entry in try resealedEntries(by: engine, from: earlier, in: db) { try store(entry, in: db) }
    }

    /// The stored entries that have a secret under another master key, in their new form.
    package func resealedEntries(by engine: CryptoEngine, from earlier: [CryptoEngine], in db: Database) throws
        -> [Entry]
    {
        guard try db.tableExists("revocation") else { return [] }
        // A key's entry has no secret.
        let sql = "SELECT line FROM revocation WHERE subject < 'key' OR subject >= 'login'"
        return try String.fetchAll(db, sql: sql).compactMap(entry).compactMap {
            try Self.resealed($0, by: engine, from: earlier)
        }
    }

    /// Returns nil if the entry can stay as it is. A secret that no known key opens is dropped.
    static func resealed(_ entry: Entry, by engine: CryptoEngine, from earlier: [CryptoEngine]) throws -> Entry? {
        var changed: Entry? = nil
        let access = try entry.access.mappingSecret(of: entry.id) { box, what in
            guard !box.isEmpty, (try? engine.open(Array(box), as: what)) == nil else { return box }
            changed = entry
            guard let secret = earlier.lazy.compactMap({ try? $0.open(Array(box), as: what) }).first else {
                return Data()
            }
            return Data(try engine.seal(secret, as: what))
        }
        changed?.access = access
        return changed
    }

    // MARK: Reading

    /// Changes with each revocation.
    package static func lastSequence(in db: Database) throws -> Int64 {
        try Int64.fetchOne(db, sql: "SELECT CAST(max(sequence) AS INTEGER) FROM revocation") ?? 0
    }

    /// When the first revocation after a sequence number was made, in Unix time.
    package static func time(after sequence: Int64, in db: Database) throws -> Int64? {
        try Int64.fetchOne(
            db, sql: "SELECT min(sequence) / 1000000 FROM revocation WHERE sequence > ?", arguments: [sequence])
    }

    /// Whether the deletion of a key's secret is recorded. This needs no master key, and authenticates nothing.
    package static func hasDeletion(of kid: String, in db: Database) throws -> Bool {
        guard try db.tableExists("revocation") else { return false }
        let sql = "SELECT substr(line, 66) FROM revocation WHERE subject = ?"
        guard let json = try String.fetchOne(db.cachedStatement(sql: sql), arguments: ["key \(kid)"]),
            case .key(let key)? = (try? StoredJSON.value(Entry.self, json))?.access
        else { return false }
        return key.standing ?? .present != .present
    }

    /// The keys with an entry after a sequence number that have no secret any more.
    package static func erasedKeys(after sequence: Int64, in db: Database) throws -> [String] {
        guard try db.tableExists("revocation") else { return [] }
        let sql = """
            SELECT substr(subject, 5) AS id FROM revocation WHERE sequence > ? AND subject GLOB 'key *'
                AND NOT EXISTS (SELECT 1 FROM sobject WHERE kid = id AND sealed_value IS NOT NULL)
            """
        return try String.fetchAll(db, sql: sql, arguments: [sequence])
    }

    func stored(_ subject: String, in db: Database) throws -> Entry? {
        try String.fetchOne(
            db.cachedStatement(sql: "SELECT line FROM revocation WHERE subject = ?"), arguments: [subject]
        )
        .flatMap(entry)
    }

    /// The stored lines after a sequence number. The database of an earlier release has none.
    package static func lines(after sequence: Int64 = 0, in db: Database) throws -> [String] {
        guard try db.tableExists("revocation") else { return [] }
        return try String.fetchAll(
            db, sql: "SELECT line FROM revocation WHERE sequence > ? ORDER BY sequence", arguments: [sequence])
    }

    /// Nil for a damaged line, or one of another KMS.
    package func entry(_ line: String) -> Entry? {
        guard isAuthentic(line) else { return nil }
        return try? JSONDecoder().decode(Entry.self, from: Data(line.utf8.dropFirst(65)))
    }

    func isAuthentic(_ line: String) -> Bool {
        Secret(Hex.text(hash.code(Array(line.utf8.dropFirst(65))))).equals(Secret(Array(line.utf8.prefix(64))))
    }

    /// Removes the entries from data whose rows cannot be trusted, so that a replay applies all of them again.
    func takeAll(from db: Database) throws -> [Entry] {
        let entries = try Self.lines(after: Self.upgradeSequence, in: db).compactMap(entry)
        try db.execute(sql: "DELETE FROM revocation WHERE sequence > ?", arguments: [Self.upgradeSequence])
        return entries
    }

    /// The latest entry of each subject, unless the database has it.
    ///
    /// - Parameter time: that of the data. The upgrade's entries say nothing about later data.
    func missing(of entries: [Entry], at time: Timestamp, in db: Database) throws -> [Entry] {
        let predatesUpgrade = entries.contains { entry in
            guard case .census(_, let upgrade) = entry.access else { return false }
            return time <= upgrade
        }
        let needsUpgrade = try predatesUpgrade && Self.lastSequence(in: db) == 0
        return try newer(entries.filter { needsUpgrade || $0.sequence > Self.upgradeSequence }, than: db)
    }

    func newer(_ entries: [Entry], than db: Database) throws -> [Entry] {
        let latest = Dictionary(entries.map { ($0.subject, $0) }) { $0.sequence > $1.sequence ? $0 : $1 }
        return try latest.values.filter { try stored($0.subject, in: db)?.sequence ?? 0 < $0.sequence }
            .sorted { ($0.step, $0.sequence) < ($1.step, $1.sequence) }
    }
}
