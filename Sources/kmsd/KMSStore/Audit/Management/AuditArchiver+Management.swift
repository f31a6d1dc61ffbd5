// SPDX-License-Identifier: Apache-2.0
internal import GRDB
package import KMSModel

extension AuditArchiver {
    /// Copies the management records of the oldest archive that has not been read yet.
    ///
    /// - Returns: whether there was one.
    @discardableResult
    package func copyManagementRecords() throws -> Bool {
        let link: AuditLink = try database.read { db in try self.link(in: db) }
        guard link.lacksCopies else { return false }
        let position: Int64 = link.copyPosition
        let archives: [ArchiveFolder.Archive] = try folder.archives().filter { $0.first <= link.archived.sequence }
        let end: Int64 = archives.first { $0.first > position + 1 }.map { $0.first - 1 } ?? link.archived.sequence
        var copy: ManagementCopy = ManagementCopy(self, after: position, through: end)
        try copy.run(archive: archives.last { $0.first <= position + 1 }?.path)
        return true
    }

    /// The error if the archive that has to be copied next is absent, as after a restore of an earlier release's backup.
    func missingArchive(for link: AuditLink) throws -> StartError? {
        let next: Int64 = link.copyPosition + 1
        guard link.lacksCopies, try !folder.archives().contains(where: { $0.first <= next }) else { return nil }
        return StartError(
            "the archives from record \(next) on are missing, so their management records cannot be searched; "
                + "copy them to \(folder.path) before the next archive is due, "
                + "or run kmsd archive-log to continue without them", .noInput)
    }

    /// Deletes the copies that are older than `days`.
    ///
    /// - Returns: whether there were any.
    @discardableResult
    package func expireManagementRecords(after days: Int, at now: Timestamp = .now) throws -> Bool {
        let limit: Timestamp = Timestamp(seconds: now.seconds - Int64(days) * 86_400)
        // Once a day, because each deletion is a management record itself.
        let dayBefore: Timestamp = Timestamp(seconds: limit.seconds - 86_400)
        guard try database.read({ try ManagementStore.last(before: dayBefore, at: now, limit: 10_000, in: $0) }) != nil
        else { return false }
        while try database.write({ try expirePart(before: limit, at: now, in: $0) }) {}
        return true
    }

    /// - Returns: whether it deleted any.
    private func expirePart(before time: Timestamp, at now: Timestamp, in db: Database) throws -> Bool {
        var link: AuditLink = try link(in: db)
        guard let last = try ManagementStore.last(before: time, at: now, limit: 10_000, in: db) else { return false }
        try checkCopies(after: link.management.expired, through: last, in: db)
        link.management.expired = last
        try AuditStore.setLink(chain.sealed(link), in: db)
        try db.execute(sql: "DELETE FROM audit_management WHERE sequence <= ?", arguments: [last.sequence])
        let event: AuditEvent = AuditEvent(
            system:
                "The management records up to number \(last.sequence) were deleted, because of audit.management_days"
        )
        try chain.append([event], in: db)
        return true
    }

    /// A changed date or a removed row must not become a deletion that kmsd has sealed.
    private func checkCopies(after begin: AuditLink.Mark, through last: AuditLink.Mark, in db: Database) throws {
        var value: [UInt8] = begin.chain
        var isIntact: Bool = true
        try AuditStore.forEach(of: ManagementStore.table, through: last.sequence, in: db) { entry, columnsFit in
            value = chain.value(ofCopy: entry.record.utf8, number: entry.sequence, after: value)
            isIntact = isIntact && columnsFit
        }
        guard isIntact, value == last.chain else {
            throw StartError("the management records of the audit log were changed; run kmsd verify", .data)
        }
    }
}

extension AuditLink {
    /// The record after which the copying continues. An earlier release may have deleted archives without copies.
    var copyPosition: Int64 { max(management.copied, deleted.sequence) }

    var lacksCopies: Bool { copyPosition < archived.sequence }
}
