// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet
import KMSModel
import KMSSupport

/// One site's result in a file for node_exporter.
package struct RunMetrics {
    private let prefix: String
    private let key: String
    private let values: [Int64?]
    package var state: FindingKind?

    private static let gauges: [(name: String, help: String)] = [
        ("success", "Whether the last run succeeded."),
        ("last_run_timestamp_seconds", "When the last run ended."),
        ("certificate_expiry_timestamp_seconds", "When the current certificate expires."),
        ("certificate_start_timestamp_seconds", "When the current certificate became valid."),
    ]

    package init(_ prefix: String, key: String, isSuccess: Bool, validity: ClosedRange<Int64>?) {
        self.prefix = prefix
        self.key = key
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
        var out = Exposition()
        for (prefix, sites) in Dictionary(grouping: all, by: \.prefix).sorted(by: { $0.key < $1.key }) {
            for (index, gauge) in gauges.enumerated() {
                let name = "\(prefix)_\(gauge.name)"
                let samples = sites.compactMap { site -> (Exposition.Labels, Int64)? in
                    let labels: Exposition.Labels = ["key": site.key]
                    return (site.values[index] ?? last[Exposition.series(name, labels)]).map { (labels, $0) }
                }
                if !samples.isEmpty { out.add(name, .gauge, gauge.help, samples: samples) }
            }
        }
        let states = all.compactMap { site -> (Exposition.Labels, Int)? in
            site.state.map { (["key": site.key, "state": $0.name], 1) }
        }
        if !states.isEmpty { out.add("kms_site_state", .gauge, "The state of the site.", samples: states) }
        var fleet = FleetGauges()
        for table in fleets { fleet.add(table, at: Timestamp.now.seconds) }
        if !fleets.isEmpty { fleet.write(to: &out) }
        // The directory may be writable for others, so a symbolic link is replaced and not followed.
        try PrivateFile.replace(file, with: Array(out.text.utf8), mode: 0o644)
    }
}
