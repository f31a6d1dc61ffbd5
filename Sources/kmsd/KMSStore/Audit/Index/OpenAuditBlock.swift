internal import KMSModel

/// The last block of the audit log, indexed while this process appends to it. That costs a small part of reading the
/// records again and parsing their JSON.
struct OpenAuditBlock {
    /// nil: this process has not seen all its records, so `AuditIndex` will read them.
    private var block: AuditBlock?

    /// - Parameter count: of the log before these records.
    /// - Returns: the blocks that became whole.
    mutating func append(_ records: [UnsettledRecord], after count: Int64) -> [AuditBlock] {
        var whole: [AuditBlock] = []
        var rest = records[...]
        while let first = rest.first {
            let sequence = count + 1 + Int64(rest.startIndex)
            let place = AuditBlock.place(of: sequence)
            if place == 0 { block = AuditBlock(empty: AuditBlock.number(of: sequence)) }
            let alike = rest.prefix(AuditPlaces.count - place).prefix {
                $0.time == first.time && $0.traits == first.traits
            }.count
            block?.add(first.traits, at: place...place + alike - 1, time: first.time.seconds)
            if place + alike == AuditPlaces.count, let full = block.take() { whole.append(full) }
            rest = rest.dropFirst(alike)
        }
        return whole
    }
}
