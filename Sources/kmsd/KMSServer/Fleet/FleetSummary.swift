// SPDX-License-Identifier: Apache-2.0
internal import KMSFleet

/// The figures of all accounts for the metrics, so that a scrape builds no table.
struct FleetSummary: Sendable {
    var gauges: FleetGauges = FleetGauges()
    var reportBytes: Int = 0
    /// When the served certificate became valid, by the ID of the stored one that it has replaced.
    var servedStarts: [String: Int64] = [:]

    func write(to out: inout Exposition) {
        gauges.write(to: &out)
        out.add("kmsd_fleet_report_bytes", .gauge, "Estimated memory of the servers' reports.", reportBytes)
    }
}
