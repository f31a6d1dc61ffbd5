internal import FortanixAPI
internal import FoundationEssentials
internal import GRDB
internal import KMSStore

/// The audit log in the database, from the first record after the archives to the last one that its head knows.
struct AuditCheck {
    let chain: AuditChain
    let findings: Findings

    /// - Returns: how many records there are.
    func run(in db: Database) throws -> Int {
        let link = try AuditStore.link(in: db)
        if let link, !chain.isAuthentic(link) {
            findings.add("audit log: its link to the archives was changed, so records may have been removed there")
        }
        let begin = link?.removed ?? AuditLink.Mark()
        var count = 0
        var last: AuditStore.Entry?
        // The chain value of the last record that was right: what follows inserted records continues from there.
        var good = begin.chain
        try AuditStore.forEach(in: db) { entry, columnsFit in
            count += 1
            if count.isMultiple(of: 10_000) { findings.reached("\(count) audit records") }
            guard entry.sequence > begin.sequence else {
                findings.addOfLog(
                    "\(Self.label(entry)): it was inserted; the log starts at record number \(begin.sequence &+ 1)")
                return
            }
            let expected = (last?.sequence ?? begin.sequence) &+ 1
            if entry.sequence > expected { missing(expected...(entry.sequence - 1), before: entry) }
            let continues = chain.continues(last?.chain ?? begin.chain, entry) || chain.continues(good, entry)
            if continues {
                good = entry.chain
            } else if entry.sequence == expected {
                findings.addOfLog(
                    "\(Self.label(entry)): it does not continue the chain: it was changed, moved or inserted, "
                        + "or a record before it was")
            }
            if continues, !columnsFit {
                findings.addOfLog("\(Self.label(entry)): its query columns do not match the record")
            }
            last = entry
        }
        try end(after: last, begin, in: db)
        return count
    }

    private func missing(_ numbers: ClosedRange<Int64>, before entry: AuditStore.Entry) {
        findings.addOfLog("\(Findings.records(numbers)): removed; the next one is \(Self.label(entry))")
    }

    /// Compares the last record with the head.
    private func end(after last: AuditStore.Entry?, _ begin: AuditLink.Mark, in db: Database) throws {
        guard let head = try AuditStore.head(in: db) else {
            findings.add("audit log: its head is missing, so records may have been removed from its end")
            return
        }
        guard chain.isAuthentic(head) else {
            findings.add("audit log: its head was changed, so records may have been removed from its end")
            return
        }
        let count = last?.sequence ?? begin.sequence
        if head.count > count {
            let rest = last.map { "the log now ends with \(Self.label($0))" } ?? "nothing is left"
            findings.addOfLog("\(Findings.records((count + 1)...head.count)): removed from the end; \(rest)")
        } else if head.count < count {
            findings.add("\(Findings.records((head.count + 1)...count)): added by a program other than kmsd")
        } else if let last, head.chain != last.chain {
            findings.addOfLog("\(Self.label(last)): its chain value does not match the head of the log")
        }
    }

    static func label(_ entry: AuditStore.Entry) -> String {
        guard let record = try? JSONDecoder().decode(AuditRecord.self, from: Data(entry.record.utf8)) else {
            return "audit record \(entry.sequence) (not readable)"
        }
        return "audit record \(entry.sequence) (\(record.time), \(record.message.quoted))"
    }
}
