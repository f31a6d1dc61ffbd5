// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import KMSStore

/// The copies of the management records, from the first that has not expired to the last one that the link knows.
struct ManagementCheck {
    let chain: AuditChain
    let findings: Findings

    /// - Returns: the number of copies whose archives were deleted.
    func run(in db: Database) throws -> Int {
        let link: AuditLink = try AuditStore.link(in: db) ?? AuditLink()
        var last: AuditLink.Mark = link.management.expired
        var count: Int = 0
        try AuditStore.forEach(of: ManagementStore.table, in: db) { entry, columnsFit in
            let name: String = "the copy of \(AuditCheck.label(entry))"
            if chain.value(ofCopy: entry.record.utf8, number: entry.sequence, after: last.chain) != entry.chain {
                findings.addOfLog("\(name): it was changed or inserted, or management records before it were removed")
            } else if !columnsFit {
                findings.addOfLog("\(name): its query columns do not match the record")
            }
            last = AuditLink.Mark(sequence: entry.sequence, chain: entry.chain)
            if entry.sequence <= link.deleted.sequence { count += 1 }
        }
        if last != link.management.last {
            findings.addOfLog(
                "management records: the last copy is not that of audit record \(link.management.last.sequence), "
                    + "so records were removed from the end, or added")
        }
        return count
    }
}
