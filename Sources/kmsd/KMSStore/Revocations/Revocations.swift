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
        let access: Access

        var subject: String { "\(access.kind.rawValue) \(id)" }
        /// Passwords come first, so that none undoes a lockout.
        var step: Int { access.kind == .login ? 0 : 1 }
    }

    /// The sequence number of all entries that the upgrade to this format has made.
    private static var upgradeSequence: Int64 { 1 }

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
        let isEnabled = "coalesce(\(field("scheduled_deletion.was_enabled")), \(field("enabled")))"
        let keyFields = ["state", "key_ops", "deactivation_date", "group_id"].map(field) + [isEnabled]
        // Deleted key material is meant to come back with a restore.
        let keyChange = """
            (\(keyFields.map(differs).joined(separator: " OR "))) AND NOT \(differs(field("public_only")))
            AND json_extract(new.attributes, '$.state') IS NOT 'Destroyed'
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
        for (id, access) in try Self.takeNoted(in: db) {
            try store(Entry(sequence: Self.upgradeSequence, id: id, access: access), in: db)
        }
    }

    /// Stores the noted changes, as the last step of their transaction.
    ///
    /// - Returns: whether there were any.
    @discardableResult
    package func record(in db: Database) throws -> Bool {
        let noted = try Self.takeNoted(in: db)
        guard !noted.isEmpty else { return false }
        let last = max(try Self.lastSequence(in: db), Int64(Date.now.timeIntervalSince1970 * 1e6))
        for (sequence, (id, access)) in zip((last + 1)..., noted) {
            try store(Entry(sequence: sequence, id: id, access: access), in: db)
        }
        return true
    }

    private static func takeNoted(in db: Database) throws -> [(id: String, access: Access)] {
        let noted = try Row.fetchAll(db.cachedStatement(sql: "SELECT DISTINCT kind, id FROM changed_access"))
        if !noted.isEmpty { try forgetNoted(in: db) }
        return try noted.compactMap { row in
            try Access.Kind(rawValue: row[0]).flatMap { try Access($0, of: row[1], in: db) }.map { (row[1], $0) }
        }
    }

    static func forgetNoted(in db: Database) throws { try db.execute(sql: "DELETE FROM changed_access") }

    func store(_ entry: Entry, in db: Database) throws {
        let json = try StoredJSON.text(entry)
        try db.execute(
            sql: "REPLACE INTO revocation VALUES (?, ?, ?)",
            arguments: [
                entry.sequence, entry.subject, Hex.text(hash.code(Array(json.utf8))) + " " + json,
            ])
    }

    // MARK: Reading

    /// Changes with each revocation.
    package static func lastSequence(in db: Database) throws -> Int64 {
        try Int64.fetchOne(db, sql: "SELECT ifnull(max(sequence), 0) FROM revocation") ?? 0
    }

    /// The stored lines after a sequence number. The database of an earlier release has none.
    package static func lines(after sequence: Int64 = 0, in db: Database) throws -> [String] {
        guard try db.tableExists("revocation") else { return [] }
        return try String.fetchAll(
            db, sql: "SELECT line FROM revocation WHERE sequence > ? ORDER BY sequence", arguments: [sequence])
    }

    /// Nil for a damaged line, or one of another KMS.
    package func entry(_ line: String) -> Entry? {
        let json = line.utf8.dropFirst(65)
        guard Secret(Hex.text(hash.code(Array(json)))).equals(Secret(Array(line.utf8.prefix(64)))) else { return nil }
        return try? JSONDecoder().decode(Entry.self, from: Data(json))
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
        let entries = entries.filter { needsUpgrade || $0.sequence > Self.upgradeSequence }
        let latest = Dictionary(entries.map { ($0.subject, $0) }) { $0.sequence > $1.sequence ? $0 : $1 }
        let known = try db.cachedStatement(sql: "SELECT sequence FROM revocation WHERE subject = ?")
        return try latest.values.filter { try Int64.fetchOne(known, arguments: [$0.subject]) ?? 0 < $0.sequence }
            .sorted { ($0.step, $0.sequence) < ($1.step, $1.sequence) }
    }
}
