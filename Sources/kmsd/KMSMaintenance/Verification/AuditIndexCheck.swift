internal import GRDB
internal import KMSStore

/// The index of the audit log must say of each block what its records say, or queries leave some out.
struct AuditIndexCheck {
    let findings: Findings

    func run(in db: Database) throws {
        guard let log = try AuditIndex.range(in: db) else { return }
        let numbers = try Int64.fetchAll(db, sql: "SELECT number FROM audit_block ORDER BY number")
        // A block whose first records have left the log keeps its rows until all have.
        for number in numbers where max(AuditBlock.sequences(of: number).lowerBound, 1) >= log.lowerBound {
            // What is wrong with a record itself is the finding of others.
            guard let block = try? AuditBlock(number, in: db) else { continue }
            let stored: AuditBlock = try AuditBlock(stored: number, in: db)
            if block == stored { continue }
            let range = AuditBlock.sequences(of: number)
            findings.addOfLog(
                "index of the audit log: it does not match records \(range.lowerBound) to \(range.upperBound), "
                    + "so queries omit some of them")
        }
    }
}
