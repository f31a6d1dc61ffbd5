// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSModel

/// What a search of the audit log cannot find: archived entries, and those that the caller has no permission for.
struct AuditCoverage {
    private let reach: AuditResponse
    /// The start of the period in Unix time; nil for the whole log.
    private let since: Int64?

    private static var search: String { "search them on the KMS host: zgrep -h ID DIR/audit-archive/*.gz" }

    init(since: Int64?, _ client: AdminClient) throws {
        reach = try AuditPages.reach(client)
        self.since = since
    }

    var permissionNote: String? {
        guard reach.visibleGroups != nil else { return nil }
        return "you can read only the entries of your groups, which omit all logins and other groups"
    }

    /// nil: no entry of the period is in an archive.
    func archivesNote(omitsRoutine: Bool) -> String? {
        guard let start = reach.archivedBefore else { return nil }
        let oldestShown: Timestamp = omitsRoutine ? reach.managementSince ?? start : start
        guard since ?? .min < oldestShown.seconds else { return nil }
        guard let management = reach.managementSince else {
            return "entries before \(start.rfc3339) are in the archives of the KMS and not shown here; \(Self.search)"
        }
        let both: String =
            "management entries reach back to \(management.rfc3339), and routine entries to \(start.rfc3339)"
        guard !omitsRoutine else { return both }
        return both
            + ". Older routine entries are in the archives of the KMS, unless retention has deleted them; \(Self.search)"
    }

    /// - Parameter isOfOneObject: an object's entries belong to its group, so that group's permission is enough.
    func requireComplete(isOfOneObject: Bool) throws {
        if let permissionNote, !isOfOneObject {
            throw CommandFailure(
                .refused, "the summary would be incomplete: \(permissionNote)",
                remedy: "Add --object, or log in as an account administrator or auditor.")
        }
        // The archives can end within that second.
        guard let start = reach.archivedBefore, since ?? .min <= start.seconds else { return }
        throw CommandFailure(
            .refused, "the summary would be incomplete: entries up to \(start.rfc3339) were archived",
            remedy:
                "Use --since \(Timestamp(seconds: start.seconds + 1).rfc3339). Without --summary, kmsctl lists older "
                + "management entries. For older routine entries, \(Self.search)")
    }
}
