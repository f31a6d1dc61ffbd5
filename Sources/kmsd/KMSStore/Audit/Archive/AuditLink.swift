internal import KMSSupport

/// Where the parts of the audit log meet: archives that were deleted, archives, and the database.
///
/// It is sealed under the chain's key, and each border moves in the transaction that makes it true, so that no part can be
/// shortened unnoticed.
package struct AuditLink: Sendable, Equatable {
    /// The end of a record, from which the chain goes on.
    package struct Mark: Sendable, Equatable {
        /// The record's number; 0: the beginning of the log.
        package var sequence: Int64 = 0
        /// The record's chain value; empty at the beginning.
        package var chain: [UInt8] = []

        package init(sequence: Int64 = 0, chain: [UInt8] = []) {
            self.sequence = sequence
            self.chain = chain
        }
    }

    /// Archives up to here were deleted, because the settings say so.
    package var deleted = Mark()
    /// Records up to here are in archives.
    package var archived = Mark()
    /// Records up to here are not in the database any more. They leave it after they were archived, a few at a time.
    package var removed = Mark()
    package var management: ManagementLink = ManagementLink()
    package var mac: [UInt8] = []

    package init() {}

    /// How many records are both in an archive and in the database. Only for a link that is authentic.
    var removable: Int64 { archived.sequence - removed.sequence }
}

/// The borders of the copies of management records (`ManagementStore`), which have a chain of their own.
package struct ManagementLink: Sendable, Equatable {
    /// The management records up to this record of the log were copied.
    package var copied: Int64 = 0
    /// The last copy that `audit.management_days` has deleted.
    package var expired: AuditLink.Mark = AuditLink.Mark()
    package var last: AuditLink.Mark = AuditLink.Mark()
}

extension AuditChain {
    func sealed(_ link: AuditLink) -> AuditLink {
        var sealed = link
        sealed.mac = code(link)
        return sealed
    }

    package func isAuthentic(_ link: AuditLink) -> Bool { Secret(code(link)).equals(Secret(link.mac)) }

    /// Neither a record's chain value nor the code of the head or of a journal's line is computed over the same bytes.
    private func code(_ link: AuditLink) -> [UInt8] {
        var message = Array("kmsd audit link".utf8)
        var marks: [AuditLink.Mark] = [link.deleted, link.archived, link.removed]
        // The links of releases without management records stay authentic.
        if link.management != ManagementLink() {
            marks += [AuditLink.Mark(sequence: link.management.copied), link.management.expired, link.management.last]
        }
        for mark in marks {
            withUnsafeBytes(of: mark.sequence.bigEndian) { message += $0 }
            withUnsafeBytes(of: Int64(mark.chain.count).bigEndian) { message += $0 }
            message += mark.chain
        }
        return code(message)
    }
}
