internal import FortanixAPI
internal import FoundationEssentials
package import KMSModel

/// A record of the audit log that is not in the database yet. A class, because it goes through several arrays.
package final class UnsettledRecord: Sendable {
    let traits: AuditTraits
    package let time: Timestamp
    let use: AuditUse?
    /// The record, exactly the bytes that the chain covers.
    package let json: [UInt8]

    /// - Parameter shown: the time in RFC 3339.
    init(_ event: AuditEvent, at time: Timestamp, shown: String) {
        let record = event.record(at: shown)
        traits = AuditTraits(record)
        use = AuditUse(event)
        self.time = time
        json = record.json
    }

    /// A record that was written down as its JSON; nil when it is none.
    ///
    /// - Parameter time: nil takes the record's own.
    init?(json: [UInt8], at time: Timestamp? = nil) {
        guard let record = try? JSONDecoder().decode(AuditRecord.self, from: Data(json)),
            let time = time ?? Timestamp(iso8601: record.time)
        else { return nil }
        traits = AuditTraits(record)
        use = AuditUse(record)
        self.time = time
        self.json = json
    }
}
