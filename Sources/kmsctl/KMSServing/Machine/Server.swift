// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSHealth
import KMSRenewal

/// A program on this machine that serves sites. Each kind of server has a target of its own, which `Machine.local` joins.
package protocol Server: AnyObject {
    var name: ServerName { get }
    var installations: [InstalledSite] { get }
    /// Where kmsctl keeps its files.
    var directory: String { get }
    /// See `FormerKeys`.
    var formerKeysFile: String { get }
    /// Its systemd unit, without the suffix.
    var unit: String? { get }
    /// The command that makes a handshake with each of its sites.
    var checkCommand: String { get }
    /// The command that installs the server file NAME.kms; nil unless such a file has connected this server.
    var connectCommand: String? { get }

    /// Reads its records and its configuration again, after a change.
    func refresh() throws
    /// How a deployment of this site tests, reloads and confirms.
    func target(of site: InstalledSite) -> any DeploymentTarget
    /// Each address and name at which clients get the site.
    func listeners(of site: InstalledSite, with chain: CertificateChain) -> [SiteListener]
    /// Adds what its configuration names and what it serves. The site's files and the KMS have been read.
    func observe(_ site: InstalledSite, _ depth: Observer.Depth, by observer: Observer, into seen: inout Observation)

    // MARK: Sync

    /// Writes what the server needs besides these sites' certificates.
    func prepare(_ sites: [InstalledSite], in sync: SiteSync) throws
    /// Takes each site's `serverStep`.
    func install(_ statuses: [SiteStatus], with update: ServerUpdate) throws
    /// Records what the steps have changed.
    func record(_ outcomes: [SiteSync.Outcome], in sync: SiteSync) throws

    // MARK: Optional

    /// What a server file has written to the module's settings, if this server has recorded that.
    var connection: ModuleSettings.Record? { get }
    /// Whether it is also synced with another server's site that has the same key.
    var followsOthers: Bool { get }
    /// Whether it must know all sites of its group.
    var followsGroup: Bool { get }
    /// Its problems that belong to no single site. This needs no KMS.
    func findings(about statuses: [SiteStatus], by observer: Observer, isThorough: Bool) -> [Finding]
    /// What would keep it from logging in to this slot again.
    func findings(about slot: Configuration.Slot, at now: Int64) -> [Finding]
    /// Who besides the KMS has a site's key, or can use more keys than its own.
    var accessFindings: [Finding] { get }
    /// Adds what doctor tests in its own way: the loaded settings, and the next renewals.
    func probeUpkeep(of statuses: [SiteStatus], by observer: Observer, isThorough: Bool, into facts: inout MachineFacts)
    /// Tests whether it would start again, unless `last` still holds. Returns nil if it has no such test.
    func testStart(after last: SyncState.Pass?, hasJustPassed: Bool, at now: Int64) throws -> SyncState.Pass?

    /// What the operator does instead of moving the site to another key; nil if sync can move it.
    func alternative(toMoving site: InstalledSite) -> String?
    /// Follows the group's renewer, after all sites' steps.
    func followGroup(in sync: SiteSync)
    /// The files that `followGroup` would change.
    func plannedFiles(_ observer: Observer) throws -> [String]
    /// Adds what it knows besides its sites.
    func complete(_ report: inout ServerReport, for slot: SlotView, by observer: Observer)
}

extension Server {
    package var connection: ModuleSettings.Record? { nil }
    package var followsOthers: Bool { false }
    package var followsGroup: Bool { false }
    package var accessFindings: [Finding] { [] }
    package func findings(about statuses: [SiteStatus], by observer: Observer, isThorough: Bool) -> [Finding] { [] }
    package func findings(about slot: Configuration.Slot, at now: Int64) -> [Finding] { [] }
    package func probeUpkeep(
        of statuses: [SiteStatus], by observer: Observer, isThorough: Bool, into facts: inout MachineFacts
    ) {}
    package func testStart(after last: SyncState.Pass?, hasJustPassed: Bool, at now: Int64) throws -> SyncState.Pass? {
        nil
    }
    package func followGroup(in sync: SiteSync) {}
    package func plannedFiles(_ observer: Observer) throws -> [String] { [] }
    package func complete(_ report: inout ServerReport, for slot: SlotView, by observer: Observer) {}

    package func alternative(toMoving site: InstalledSite) -> String? { KeyMove.unmanagedRemedy }
}

package struct ServerName: Hashable, Sendable {
    package let text: String
    /// What its sites' titles and reports say of it; nil for the web server.
    package let label: String?

    package init(_ text: String, label: String?) {
        self.text = text
        self.label = label
    }
}

/// One address and name at which clients get a site.
package struct SiteListener {
    package var probe: TLSProbe
    /// False if another site may answer there with its own certificate for that name.
    let isExclusive: Bool

    package init(_ probe: TLSProbe, isExclusive: Bool = true) {
        self.probe = probe
        self.isExclusive = isExclusive
    }
}

/// A server, or a part of one, whose sites cannot be read. The other servers do not depend on it.
package struct UnreadableServer: Error {
    package let name: ServerName
    package let kind: FindingKind
    package let cause: CommandFailure
    /// Whether kmsctl has had sites there.
    package var hasSites: Bool = true
    /// Nil unless it is known to be stopped.
    package var stop: Finding?

    package init(_ name: ServerName, _ kind: FindingKind, _ cause: any Error) {
        self.name = name
        self.kind = kind
        self.cause = CommandFailure(cause)
    }
}
