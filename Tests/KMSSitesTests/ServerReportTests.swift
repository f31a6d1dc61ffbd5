// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import Foundation
import KMSFleet
import KMSModel
import Testing

/// A report and a renewer's record come from other machines, so their readers trust neither.
struct ServerReportTests {
    private var report: ServerReport {
        var report = ServerReport(.server, host: "web1", version: "1")
        report.sites = [.init(key: "www", name: "www", state: "ok", isFailure: false)]
        return report
    }

    private func checked(_ change: (inout ServerReport) -> Void) -> ServerReport? {
        var report = report
        change(&report)
        return try? report.checked(replacing: Output.isControl)
    }

    @Test func eachTextIsBoundedAndCleaned() throws {
        let fields: [(inout ServerReport, String) -> Void] = [
            { $0.host = $1 }, { $0.version = $1 }, { $0.unmanaged_keys = [$1] },
            { $0.sites[0].key = $1 }, { $0.sites[0].name = $1 }, { $0.sites[0].state = $1 },
            { $0.sites[0].serial = $1 }, { $0.sites[0].publicKey = $1 }, { $0.sites[0].cause = $1 },
            { $0.second_kms = [.init(endpoint: $1, problem: nil)] },
            { $0.second_kms = [.init(endpoint: "", problem: $1)] },
            { $0.challenges = .init(thumbprint: $1, newNames: []) },
            { $0.challenges = .init(thumbprint: "", newNames: [$1]) },
            { $0.findings = [Finding(.diskFull, $1)] },
        ]
        for (index, set) in fields.enumerated() {
            let longest = String(repeating: "a", count: 256)
            #expect(checked { set(&$0, longest) } != nil && checked { set(&$0, longest + "a") } == nil, "\(index)")
            #expect(checked { set(&$0, "a\u{1B}b") } == checked { set(&$0, "a b") }, "\(index)")
        }
    }

    @Test func listsAndTimesAreBounded() {
        let changes: [(inout ServerReport) -> Void] = [
            { $0.host = "" }, { $0.sites[0].notAfter = .max }, { $0.sites[0].notBefore = -1 },
            { $0.sites = Array(repeating: $0.sites[0], count: 5_001) },
            { $0.unmanaged_keys = Array(repeating: "", count: 65) },
            { $0.second_kms = Array(repeating: .init(endpoint: "", problem: nil), count: 17) },
            { $0.findings = Array(repeating: Finding(.diskFull, ""), count: 33) },
            { $0.challenges = .init(thumbprint: "", newNames: Array(repeating: "", count: 10_001)) },
        ]
        for (index, change) in changes.enumerated() { #expect(checked(change) == nil, "\(index)") }
    }

    @Test func noReaderIsToldToRunASendersCommand() {
        let finding = Finding(.diskFull, "a cause", remedy: "Run `a command`.")
        var sent = report
        sent.setFindings([finding])
        #expect(sent.findings?.map(\.remedy) == [nil])
        #expect(checked { $0.findings = [finding] }?.findings?.map(\.remedy) == [nil])
    }

    @Test func anAppHasAtMost500LiveHosts() throws {
        var ledger = ReportLedger()
        func add(_ number: Int, at time: Int64) throws {
            try ledger.add(ServerReport(.server, host: "\(number)", version: ""), of: "app", at: FleetClock(now: time))
        }
        for number in 1...500 { try add(number, at: 0) }
        #expect(throws: ReportRefusal.self) { try add(501, at: 600) }
        try add(501, at: 601)
        #expect(ledger.reports.count == 500)
    }

    @Test func anUnusableStoredReportIsItsSendersFailure() throws {
        func read(_ text: String, as role: ServerReport.Role = .server) -> StoredReport {
            StoredReport(text: text, of: role, host: "web1", at: 1_000, replacing: Output.isControl)
        }
        let recent = try StoredReport(report, at: 1_300).text(maxBytes: 1_000)
        #expect(read(recent).report == report && read(recent).time == 1_000)
        #expect(read(recent, as: .renewer).report.findings?.map(\.detail) == ["its report is invalid"])
        #expect(read("{}").report.findings?.map(\.detail) == ["its report is invalid"])
        #expect(
            try read(StoredReport(report, at: 1_301).text(maxBytes: 1_000)).report.findings?.first?.detail.contains(
                "clock") == true)
    }

    @Test func onlyAUsersOwnObjectNamesTheRenewer() throws {
        func field(_ thumbprint: String) throws -> [String: String] {
            let record = RenewerRecord(
                host: "kms", thumbprint: thumbprint, acmeServer: "", usesDNS: false, httpPort: 80, importedKeys: nil)
            return [RenewerRecord.field: try Output.compact(record)]
        }
        func links(_ name: String) throws -> ObjectLinks {
            try JSONDecoder().decode(ObjectLinks.self, from: Data("{\"\(name)\": \"1\"}".utf8))
        }
        let start = String(repeating: "a", count: 42)
        var genuine = Sobject(
            kid: "r", name: "web-renewer", objType: .opaque, keyOps: [], enabled: true, publicOnly: false)
        genuine.customMetadata = try field(start + "-")
        genuine.creator = Creator(user: "admin")
        #expect(RenewerRecord(genuine) != nil)
        let changes: [(inout Sobject) throws -> Void] = [
            { $0.creator = Creator(app: "web1") }, { $0.enabled = false }, { $0.objType = .certificate },
            { $0.links = try links("replaced") }, { $0.links = try links("copiedFrom") },
            { $0.customMetadata = try field(start) }, { $0.customMetadata = try field(start + ";") },
        ]
        for (index, change) in changes.enumerated() {
            var object = genuine
            try change(&object)
            #expect(RenewerRecord(object) == nil, "\(index)")
        }
    }
}
