// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSFleet
import KMSModel

/// What one server serves for one site, as `site list` and `server list` show it.
struct ServingRow: Encodable {
    let site: String
    let key: String
    let server: String
    let host: String
    let serial: String?
    let not_after: String?
    let standing: FleetTable.Serving.Standing
    /// The state of `kmsctl nginx status`.
    let state: String?
    let cause: String?
    let last_report: String?

    init(_ serving: FleetTable.Serving) {
        // A server that made no handshake has no state.
        let isKnown: Bool = serving.last_report > 0
        site = serving.site.name
        key = serving.site.key
        server = serving.server
        host = serving.host
        serial = serving.site.serial
        not_after = FleetText.time(serving.site.notAfter)
        standing = serving.standing
        state = isKnown ? serving.site.state : nil
        cause = serving.site.cause
        last_report = isKnown ? FleetText.time(serving.last_report) : nil
    }

    /// Follows another table; empty without rows.
    static func text(_ rows: [ServingRow]) -> String {
        var table: Table = Table("SITE", "SERVER", "HOST", "SERIAL", "EXPIRES", "STANDING", "SEEN", "CAUSE")
        for row in rows {
            table.add(
                row.site, row.server, row.host, row.serial, FleetText.day(row.not_after), row.standing.rawValue,
                row.last_report, row.cause ?? (row.state == "ok" ? nil : row.state))
        }
        return rows.isEmpty ? "" : "\n\n" + table.text(empty: "")
    }
}

enum FleetText {
    /// A report can claim any time.
    static func time(_ seconds: Int64?) -> String? {
        seconds.map { Timestamp(seconds: min(max($0, 0), 253_402_300_799)).rfc3339 }
    }

    static func day(_ time: String?) -> String? { time.map { String($0.prefix { $0 != "T" }) } }

    /// For example, `2 current, 1 stale`.
    static func summary(_ counts: FleetTable.Counts) -> String? {
        let all: [(Int, String)] = [
            (counts.current, "current"), (counts.stale, "stale"), (counts.failing, "failing"),
            (counts.silent, "silent"),
        ]
        let parts: [String] = all.filter { $0.0 > 0 }.map { "\($0.0) \($0.1)" }
        return parts.isEmpty ? nil : parts.joined(separator: ", ")
    }
}

extension KeyManager {
    /// Returns nil if the KMS keeps no reports, or hides them from this credential.
    func readingReports<Value>(asJSON: Bool, _ read: () throws -> Value?) throws -> Value? {
        do {
            return try read()
        } catch let failure as CommandFailure where failure.code == .refused {
            if !asJSON { Output.note("the servers' reports are not shown: \(failure.message)") }
            return nil
        }
    }
}
