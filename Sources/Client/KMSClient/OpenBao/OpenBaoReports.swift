// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
internal import KMSModel
package import KMSSupport
internal import KMSTransport

/// The reports are in one key-value mount of version 1. `GROUP/HOLDER` lists a holder, and `GROUP/HOLDER/HOST` is a report.
/// The script pkcs11-conf/cluster/snapshot writes `GROUP/snapshot`.
extension OpenBaoTransit: ReportStore {
    /// All values are text, as `bao write` stores them.
    private struct Entry: Codable {
        var report: String?
        var since: String?
        var started: String?
        var taking: String?
        var failed: String?
    }

    private var folder: String { OpenBaoAccess.reportFolder(ofGroup: settings.mount) }

    package func ownServer(deadline: Deadline) -> RoleHolder? {
        if let holder = settings.authMount.flatMap(server(named:)) { return holder }
        // A pod has a server's policy, but another auth method.
        return ownPolicies(deadline).compactMap(server(named:)).first
    }

    /// A server's auth mount and its signing policy have the same name.
    private func server(named name: String) -> RoleHolder? {
        guard let access = OpenBaoAccess(authMount: name, group: settings.mount), access.holder.kind == .server else {
            return nil
        }
        return access.holder
    }

    /// A server's policy allows this lookup. Other policies need not.
    private func ownPolicies(_ deadline: Deadline) -> [String] {
        struct Token: Decodable { let policies: [String]? }
        let answer: OpenBaoAnswer<Token>? = try? session.get(
            path.ownToken("lookup"), doing: "look up the token", deadline: deadline)
        return answer?.data.policies ?? []
    }

    /// Raft stores at most 1 MiB in an entry, and escaping adds to the text. This is about 2,500 sites.
    package var maxReportBytes: Int { 786_432 }

    package func enableReports(for new: RoleHolder, deadline: Deadline) throws(BackendError) {
        let name = OpenBaoAccess.reportMount
        if let found = try mounts("sys/mounts", deadline).first(where: { $0.path == name }) {
            guard found.mount.description == OpenBaoAccess.reportDescription else {
                throw BackendError(.conflict, "kmsctl has not created the mount \(name)", remedy: "Move that mount.")
            }
        } else {
            try enable(
                "sys/mounts/\(name)", type: "kv", OpenBaoAccess.reportDescription, doing: "create the mount \(name)",
                deadline)
        }
        let listed = try entries(in: folder, deadline)
        let existing = try holders(deadline: deadline).filter { $0.group == new.group }
        for holder in existing.contains(new) ? existing : existing + [new] {
            let access = OpenBaoAccess(holder)
            guard !listed.contains(access.authMount) else { continue }
            let entry = Entry(since: String(Timestamp.now.seconds))
            if existing.contains(holder) {
                try checkNames(of: holder, deadline: deadline)
                for role in holder.roles { try writePolicy(role, access, deadline) }
            }
            try set(entry, at: access.reportPath, deadline)
        }
    }

    package func keepsReports(deadline: Deadline) throws(BackendError) -> Bool {
        try mounts("sys/mounts", deadline).contains { $0.mount.description == OpenBaoAccess.reportDescription }
    }

    func deleteReports(of holder: RoleHolder, deadline: Deadline) throws(BackendError) {
        try set(nil, at: OpenBaoAccess(holder).reportPath, deadline)
        for host in try hosts(of: holder, deadline: deadline) {
            try setReport(nil, of: holder, host: host, deadline: deadline)
        }
    }

    /// The servers of each group whose reports this login can list.
    func serversWithReports(_ deadline: Deadline) throws(BackendError) -> [RoleHolder] {
        guard try keepsReports(deadline: deadline) else { return [] }
        var found: [RoleHolder] = []
        for group in try groups(deadline: deadline) {
            let names = try BackendError.ignoring(.forbidden) { () throws(BackendError) in
                try entries(in: OpenBaoAccess.reportFolder(ofGroup: group.name), deadline)
            }
            found += (names ?? []).compactMap { OpenBaoAccess(authMount: $0, group: group.name)?.holder }
        }
        return found.filter { $0.kind == .server }
    }

    package func lastSnapshot(deadline: Deadline) throws(BackendError) -> SnapshotRecord? {
        guard let entry = try entry(at: OpenBaoAccess.snapshotPath(ofGroup: settings.mount), deadline) else {
            return nil
        }
        func time(_ text: String?) -> Int64? { text.flatMap { UInt32($0) }.map(Int64.init) }
        return SnapshotRecord(
            start: time(entry.started), hasFailed: entry.failed == "true", unfinishedSince: time(entry.taking))
    }

    package func reporters(deadline: Deadline) throws(BackendError) -> [Reporter] {
        let listed = try entries(in: folder, deadline).compactMap {
            OpenBaoAccess(authMount: $0, group: settings.mount)
        }
        return try Crew.map(listed, threads: 8) { access throws(BackendError) in
            let entry = try self.entry(at: access.reportPath, deadline)
            return Reporter(
                holder: access.holder, since: entry?.since.flatMap { UInt32($0) }.map(Int64.init))
        }
    }

    package func hosts(of holder: RoleHolder, deadline: Deadline) throws(BackendError) -> [String] {
        try entries(in: OpenBaoAccess(holder).reportPath, deadline).filter(OpenBaoKeyID.isName)
    }

    package func report(of holder: RoleHolder, host: String, deadline: Deadline) throws(BackendError) -> String? {
        do {
            return try entry(at: OpenBaoAccess(holder).reportPath + "/" + host, deadline).map { $0.report ?? "" }
        } catch {
            // A holder can store any JSON.
            guard error.kind == .protocolViolation else { throw error }
            return ""
        }
    }

    package func setReport(_ text: String?, of holder: RoleHolder, host: String, deadline: Deadline)
        throws(BackendError)
    {
        let name = OpenBaoKeyID.isName(host) ? host : Hex.text(Array(host.utf8))
        try set(text.map { Entry(report: $0) }, at: OpenBaoAccess(holder).reportPath + "/" + name, deadline)
    }

    private func entries(in folder: String, _ deadline: Deadline) throws(BackendError) -> [String] {
        let answer = try BackendError.ignoring(.notFound) { () throws(BackendError) -> OpenBaoAnswer<OpenBaoNames> in
            try session.get(path.whole(folder) + "?list=true", doing: "list \(folder)", deadline: deadline)
        }
        return answer?.data.keys?.filter { !$0.hasSuffix("/") } ?? []
    }

    private func entry(at place: String, _ deadline: Deadline) throws(BackendError) -> Entry? {
        try BackendError.ignoring(.notFound) { () throws(BackendError) -> OpenBaoAnswer<Entry> in
            try session.get(path.whole(place), doing: "read \(place)", deadline: deadline)
        }?.data
    }

    private func set(_ entry: Entry?, at place: String, _ deadline: Deadline) throws(BackendError) {
        guard let entry else {
            try write(.delete, path.whole(place), doing: "delete \(place)", deadline: deadline)
            return
        }
        try write(.put, path.whole(place), json: WireJSON.encode(entry), doing: "write \(place)", deadline: deadline)
    }
}
