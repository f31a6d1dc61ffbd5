// SPDX-License-Identifier: Apache-2.0
/// The records of an archive since its last mark. They are authentic if their chain ends at the next mark.
package struct ArchivePart {
    package let begin: AuditLink.Mark
    package private(set) var count: Int = 0
    private var value: [UInt8]

    package init(after begin: AuditLink.Mark) {
        self.begin = begin
        value = begin.chain
    }

    /// The number of the last record.
    package var sequence: Int64 { begin.sequence &+ Int64(count) }

    package mutating func append(_ record: ArraySlice<UInt8>, _ chain: AuditChain) {
        value = chain.value(of: record, after: value)
        count += 1
    }

    package func ends(at mark: AuditLink.Mark) -> Bool { mark.sequence == sequence && mark.chain == value }
}
