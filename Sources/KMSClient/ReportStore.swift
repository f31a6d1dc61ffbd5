// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
package import KMSSupport

/// A KMS that stores the reports of one group's machines, without reading them.
package protocol ReportStore: Sendable {
    /// The web server whose role or policy this login has; nil if kmsctl has named neither.
    func ownServer(deadline: Deadline) -> RoleHolder?

    /// The size limit of one report.
    var maxReportBytes: Int { get }

    /// Lets the group's holders report, also those of an earlier release. It needs an administrator.
    func enableReports(for new: RoleHolder, deadline: Deadline) throws(BackendError)

    /// Whether the KMS has a place for reports, even if this login cannot read them. It needs an administrator.
    func keepsReports(deadline: Deadline) throws(BackendError) -> Bool

    /// The holders that should report. Only an administrator changes this list.
    func reporters(deadline: Deadline) throws(BackendError) -> [Reporter]

    /// When the cluster's last good snapshot began, and whether a later one failed. Nil if none was recorded.
    func lastSnapshot(deadline: Deadline) throws(BackendError) -> (start: Int64?, hasFailed: Bool)?

    func hosts(of holder: RoleHolder, deadline: Deadline) throws(BackendError) -> [String]

    /// Returns nil if it was deleted meanwhile.
    func report(of holder: RoleHolder, host: String, deadline: Deadline) throws(BackendError) -> String?

    /// - Parameter text: nil deletes the report.
    func setReport(_ text: String?, of holder: RoleHolder, host: String, deadline: Deadline) throws(BackendError)
}

package struct Reporter: Sendable {
    package let holder: RoleHolder
    /// When it was put on the list, in seconds since 1970.
    package let since: Int64?
    /// Whether its role is from a release without reports, so that its kmsctl may be too.
    package let isUpgraded: Bool
}

extension Backend {
    package var reportStore: (any ReportStore)? { administration as? any ReportStore }
}
