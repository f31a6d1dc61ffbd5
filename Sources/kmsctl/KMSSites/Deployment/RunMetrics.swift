// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet
import KMSModel
import KMSSupport

/// One site's result in a file for node_exporter.
package struct RunMetrics {
    private let prefix: String
    private let labels: String
    private let values: [Int64?]
    var state: FindingKind?

    private static let gauges: [(name: String, help: String)] = [
        ("success", "Whether the last run succeeded."),
        ("last_run_timestamp_seconds", "When the last run ended."),
        ("certificate_expiry_timestamp_seconds", "When the current certificate expires."),
        ("certificate_start_timestamp_seconds", "When the current certificate became valid."),
    ]

    package init(_ prefix: String, key: String, isSuccess: Bool, validity: ClosedRange<Int64>?) {
        let escapes: [Unicode.Scalar: String] = ["\\": "\\\\", "\"": "\\\"", "\n": "\\n"]
        self.prefix = prefix
        labels = "{key=\"\(key.unicodeScalars.map { escapes[$0] ?? String($0) }.joined())\"}"
        values = [isSuccess ? 1 : 0, Timestamp.now.seconds, validity?.upperBound, validity?.lowerBound]
    }

    package static func write(_ all: [RunMetrics], fleets: [FleetTable] = [], to file: String) throws {
        // The last known expiry stays during an outage, so that its alert still fires.
        var last: [String: Int64] = [:]
        for line in String(decoding: (try? GivenFile(path: file, limit: 64 << 20).bytes) ?? [], as: UTF8.self).split(
            separator: "\n")
        {
            if let space = line.lastIndex(of: " ") { last[String(line[..<space])] = Int64(line[space...].dropFirst()) }
        }
        var text = ""
        for (prefix, sites) in Dictionary(grouping: all, by: \.prefix).sorted(by: { $0.key < $1.key }) {
            for (index, gauge) in gauges.enumerated() {
                let name = "\(prefix)_\(gauge.name)"
                let lines = sites.compactMap { site in
                    (site.values[index] ?? last[name + site.labels]).map { "\(name)\(site.labels) \($0)\n" }
                }
                if !lines.isEmpty { text += "# HELP \(name) \(gauge.help)\n# TYPE \(name) gauge\n" + lines.joined() }
            }
        }
        let states = all.compactMap { site in
            site.state.map { "kms_site_state\(site.labels.dropLast()),state=\"\($0.name)\"} 1\n" }
        }
        if !states.isEmpty {
            text += "# HELP kms_site_state The state of the site.\n# TYPE kms_site_state gauge\n" + states.joined()
        }
        var fleet = FleetGauges()
        for table in fleets { fleet.add(table, at: Timestamp.now.seconds) }
        for gauge in fleet.all where !fleets.isEmpty {
            text += "# HELP \(gauge.name) \(gauge.help)\n# TYPE \(gauge.name) gauge\n"
            for (state, value) in gauge.samples {
                text += gauge.name + (state.map { "{state=\"\($0)\"}" } ?? "") + " \(value)\n"
            }
        }
        // The directory may be writable for others, so a symbolic link is replaced and not followed.
        try PrivateFile.replace(file, with: Array(text.utf8), mode: 0o644)
    }
}
