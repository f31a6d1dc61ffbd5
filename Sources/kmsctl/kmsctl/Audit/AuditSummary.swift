import CommandSupport
import KMSModel

/// Who did something from where: `kmsctl audit --summary`.
struct AuditSummary {
    struct Line: Encodable {
        var actor_type: String
        var actor_id: String?
        var actor: String?
        var client_ip: String?
        var first: String
        var last: String
        var count = 0
        /// How many of them the KMS refused.
        var refused = 0
    }

    private struct Key: Hashable {
        var actor: String?
        var type: String
        var address: String?
    }

    private var lines: [Key: Line] = [:]

    mutating func add(_ entry: AuditView) {
        let key = Key(actor: entry.actor_id, type: entry.actor_type, address: entry.client_ip)
        var line =
            lines[key]
            ?? Line(
                actor_type: entry.actor_type, actor_id: entry.actor_id, actor: entry.actor, client_ip: entry.client_ip,
                first: entry.time, last: entry.time)
        line.first = min(line.first, entry.time)
        line.last = max(line.last, entry.time)
        line.count += 1
        if entry.outcome != "success" { line.refused += 1 }
        lines[key] = line
    }

    /// Who was last there first.
    var all: [Line] { lines.values.sorted { ($0.last, $0.count) > ($1.last, $1.count) } }

    func text(empty: String) -> String {
        var table = Table("ACTOR", "CLIENT", "FIRST", "LAST", "COUNT", "REFUSED")
        for line in all {
            table.add(
                line.actor ?? line.actor_type, line.client_ip, line.first, line.last, "\(line.count)", "\(line.refused)"
            )
        }
        return table.text(empty: empty)
    }
}
