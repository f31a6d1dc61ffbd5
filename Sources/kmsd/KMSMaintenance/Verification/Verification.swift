internal import FortanixAPI
internal import FoundationEssentials
package import GRDB
internal import KMSModel
package import KMSStore

/// `kmsd verify`: whether everything in the database is whole, belongs together and opens under the master key.
///
/// It reads one snapshot, so a server may go on with its work meanwhile. It detects:
/// - corruption of the file, its schema, or references between rows
/// - encrypted values that fail to decrypt, or do not match their recorded type, size or public key
/// - a changed, missing or replayed row of a key, app, user, group or approval
/// - app secrets that do not match their stored hash
/// - modified, deleted, inserted or reordered audit records, also in archives and among the management copies
/// - usage statistics that disagree with the audit log
/// - a database that lacks its latest changes
package struct Verification {
    package struct Result: Sendable {
        package var objects = 0
        package var apps = 0
        package var tlsKeys = 0
        package var auditRecords = 0
        package var findings = 0
        var firstFinding: String?
        /// The findings that cost no key and no permission.
        var logFindings: [String] = []
        var damagedRows: [Salvage.Row] = []

        /// One line for the operator.
        package var summary: String {
            let verdict =
                switch findings {
                case 0: "all is well"
                case 1: "1 finding"
                default: "\(findings) findings"
                }
            return "verified \(objects) objects, \(apps) apps, \(tlsKeys) TLS keys, "
                + "\(auditRecords) audit records: \(verdict)"
        }
    }

    /// Verifies a data directory.
    ///
    /// - Parameters:
    ///   - archives: where those of the audit log are; nil: in the directory.
    ///   - progress: called now and then with what has been done until then.
    ///   - tell: called with each finding, one line that names the thing.
    /// - Throws: `StartError` when the database or the master key cannot be read at all.
    package static func run(
        _ directory: DataDirectory, masterKey source: MasterKeySource, archives: ArchiveSearch? = nil,
        progress: @escaping (String) -> Void = { _ in }, tell: @escaping (String) -> Void
    ) throws -> Result {
        let journal = try JournalFiles(in: directory.path)
        let original = try KMSDatabase.openWithoutTrace(directory.databaseFile)
        defer { try? original.close() }
        do {
            let found = try original.read { db in
                let found = try directory.masterKey(from: source, in: db)
                _ = try DataStore.engine(directory, found, in: db)
                try FormatMark(of: found, directory)?.refuseOlder(db, found)
                return found
            }
            let copy = try MigratedCopy(ifOutdated: original, of: directory, found.key)
            defer { copy?.remove() }
            let queue = copy?.queue ?? original
            let (whole, chain) = try queue.read { db -> (Result, AuditChain?) in
                let engine = try DataStore.engine(directory, found, in: db)
                if let notice = found.fallbackNotice { tell(notice) }
                try? StoreKeys.open(engine, in: db).rows.addFunctions(to: db)
                var result = try run(db, engine, progress: progress, tell: tell)
                guard let chain = try? StoreKeys.open(engine, in: db).chain, let head = try? AuditStore.head(in: db)
                else {
                    return (result, nil)
                }
                let left = LeftJournal(journal, chain, after: head.position)
                result.auditRecords += left.records.count
                let gap = left.gap(after: head.count).map { "audit journal: \($0)" }
                for finding in [left.finding, gap].compactMap({ $0 }) {
                    tell(finding)
                    result.findings += 1
                }
                return (result, chain)
            }
            var result = whole
            if let chain { try check(archives ?? ArchiveSearch(directory), chain, queue, &result, tell) }
            return result
        } catch let error as DatabaseError {
            throw StartError(
                "cannot read the database \(directory.databaseFile): \(error.reason); \(StartError.damageRemedy)",
                error.cause)
        }
    }

    private static func check(
        _ archives: ArchiveSearch, _ chain: AuditChain, _ queue: DatabaseQueue, _ result: inout Result,
        _ tell: @escaping (String) -> Void
    ) throws {
        // One that was changed, or cannot be read, is a finding already.
        func link() -> AuditLink {
            let stored = try? queue.read { db in try AuditStore.link(in: db) }
            return stored.flatMap { chain.isAuthentic($0) ? $0 : nil } ?? AuditLink()
        }
        let findings = Findings(tell: tell)
        result.auditRecords += try ArchiveCheck(chain: chain, findings: findings, search: archives, link: link).run()
        result.findings += findings.count
    }

    /// Verifies an open database, whose connection has the functions of `RowMACs`. A restore accepts a backup by this.
    ///
    /// - Parameter skipsAccepted: the `AcceptedDamage` is no finding.
    package static func run(
        _ db: Database, _ engine: CryptoEngine, skipsAccepted: Bool = false,
        progress: @escaping (String) -> Void = { _ in },
        tell: @escaping (String) -> Void
    ) throws -> Result {
        let findings = Findings(progress: progress, tell: tell)
        var result = Result()
        // Rows of a damaged file or of a changed schema may be of any kind: what follows could not read them.
        if try DatabaseCheck.isWhole(db, findings) {
            findings.reached("the database file")
            if skipsAccepted { findings.accepted = AcceptedDamage(in: db).logFindings }
            try DatabaseCheck.foreignKeys(db, findings)
            result.tlsKeys = try TLSKeyCheck(engine: engine, findings: findings).run(in: db)
            result.apps = try AppCheck(engine: engine, findings: findings).run(in: db)
            result.objects = try ObjectCheck(engine: engine, findings: findings).run(in: db)
            for place in SealedPlace.all where !place.hasOwnCheck { try place.check(with: engine, findings, in: db) }
            if let keys = keys(engine, db, findings) {
                try keys.rows.verify(in: db, tell: findings.add)
                result.auditRecords = try checkLog(keys.chain, db, findings)
            }
        }
        result.findings = findings.count
        result.firstFinding = findings.first
        result.logFindings = findings.ofLog
        result.damagedRows = findings.rows
        return result
    }

    private static func checkLog(_ chain: AuditChain, _ db: Database, _ findings: Findings) throws -> Int {
        let before = findings.count
        var records = try AuditCheck(chain: chain, findings: findings).run(in: db)
        if findings.count == before, findings.logDamage == 0 { try UsageCheck(findings: findings).run(in: db) }
        records += try ManagementCheck(chain: chain, findings: findings).run(in: db)
        try AuditIndexCheck(findings: findings).run(in: db)
        return records
    }

    private static func keys(_ engine: CryptoEngine, _ db: Database, _ findings: Findings) -> StoreKeys? {
        do {
            return try StoreKeys.open(engine, in: db)
        } catch {
            findings.add("\(error); the audit log cannot be verified")
            return nil
        }
    }
}
