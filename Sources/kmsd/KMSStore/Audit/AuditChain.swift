package import GRDB
internal import KMSModel
package import KMSSupport
package import OpenSSLCrypto

/// The audit log's chain: each entry carries HMAC-SHA256 over the entry before it and its own JSON, and a head says how
/// far the log goes, both under a key that is sealed at rest. Who can write the database but has no master key can
/// neither change, drop nor insert entries without `kmsd verify` noticing, nor cut off the end. Only the whole database
/// can be exchanged for an older copy of itself.
package struct AuditChain: Sendable {
    /// The end of the log. The block is right only as long as the database has this head.
    private struct End {
        var head: AuditHead
        var block = OpenAuditBlock()
    }

    private let hash: KeyedHash
    /// The end that this process wrote or checked last. What is in the database is compared with it, which costs less
    /// than reading it and checking its code.
    private let trusted = Locked<End?>(nil)
    /// Nanoseconds of processor time that the tally of uses took.
    package let tallyTime = Counter()

    package init(key: Secret, in context: LibraryContext) throws(CryptoError) {
        hash = try KeyedHash(key: key, in: context)
    }

    /// Appends the records of a command that works on a data directory without a server.
    package func append(_ events: [AuditEvent], in db: Database) throws {
        let time = Timestamp.now
        let shown = time.rfc3339
        try append(events.map { UnsettledRecord($0, at: time, shown: shown) }, through: nil, in: db)
    }

    /// Appends records inside the caller's transaction.
    ///
    /// - Parameter position: of the last one in the journal; nil: no record of the journal is among them.
    /// - Returns: how many records the log has with them.
    @discardableResult
    func append(_ records: [UnsettledRecord], through position: Int64?, in db: Database) throws -> Int64 {
        if let end = trusted.withLock({ $0 }), let count = try append(records, position, after: end, in: db) {
            return count
        }
        // A transaction that was rolled back, one of another process, or the first one.
        guard let head = try AuditStore.head(in: db), isAuthentic(head),
            let count = try append(records, position, after: End(head: head), in: db)
        else { throw KMSError(.serviceUnavailable, "The audit log was modified outside kmsd; run kmsd verify") }
        return count
    }

    /// - Parameter old: where the log ends. Continuing from the last row instead would cover up for rows that were cut
    ///   off.
    /// - Returns: nil, with nothing done, when it does not end there.
    private func append(
        _ records: [UnsettledRecord], _ position: Int64?, after old: End, in db: Database
    ) throws -> Int64? {
        var (head, block) = (old.head, old.block)
        let entries = records.map { record in
            head.chain = code(head.chain, record.json)
            head.count += 1
            return AuditStore.NewEntry(record: record, chain: head.chain)
        }
        if let position { head.position = position }
        head.mac = code(head)
        let filled = block.append(records, after: old.head.count)
        guard try AuditStore.append(entries, from: old.head, to: head, filling: filled, in: db) else { return nil }
        try tallyTime.addTime { try UsageTally(records).write(in: db) }
        trusted.withLock { $0 = End(head: head, block: block) }
        return head.count
    }

    /// Makes the head of a new database.
    func makeHead(in db: Database) throws {
        var head = AuditHead(count: 0, chain: [], mac: [])
        head.mac = code(head)
        try AuditStore.makeHead(head, in: db)
    }

    /// Lets the log go on after its head or its link was damaged. Records beyond an intact head were never part of it.
    func repairBorders(in db: Database) throws {
        let link = try AuditStore.link(in: db)
        if let link, !isAuthentic(link) { try AuditStore.setLink(sealed(link), in: db) }
        let stored = try AuditStore.head(in: db)
        if let stored, isAuthentic(stored) { return try AuditStore.remove(after: stored.count, in: db) }
        let last = try AuditStore.last(in: db).map { AuditLink.Mark(sequence: $0.sequence, chain: $0.chain) }
        let end = last ?? link?.removed ?? AuditLink.Mark()
        var head = AuditHead(count: end.sequence, chain: end.chain, mac: [])
        head.mac = code(head)
        try db.execute(sql: "DELETE FROM audit_head")
        try AuditStore.makeHead(head, in: db)
    }

    package func isAuthentic(_ head: AuditHead) -> Bool { Secret(code(head)).equals(Secret(head.mac)) }

    /// Whether an entry continues the chain after the value `previous`.
    package func continues(_ previous: [UInt8], _ entry: AuditStore.Entry) -> Bool {
        value(of: Array(entry.record.utf8), after: previous) == entry.chain
    }

    /// The chain value of a record.
    package func value(of record: some Collection<UInt8>, after previous: [UInt8]) -> [UInt8] { code(previous, record) }

    /// No link is computed over the same bytes: after 32 bytes of chain, or none, those begin with "{".
    private func code(_ head: AuditHead) -> [UInt8] {
        var message = Array("kmsd audit head".utf8)
        withUnsafeBytes(of: head.count.bigEndian) { message += $0 }
        // Not in the heads of databases that no kmsd with a journal wrote.
        if head.position > 0 { withUnsafeBytes(of: head.position.bigEndian) { message += $0 } }
        return code(message, head.chain)
    }

    private func code(_ first: [UInt8], _ second: some Collection<UInt8>) -> [UInt8] {
        var message: [UInt8] = []
        message.reserveCapacity(first.count + second.count)
        message.append(contentsOf: first)
        message.append(contentsOf: second)
        return code(message)
    }

    func code(_ message: [UInt8]) -> [UInt8] { hash.code(message) }
}
