package import KMSStore

/// The archives of the audit log, from the first that was not deleted because of the settings to the one that the log in the
/// database continues.
struct ArchiveCheck {
    let chain: AuditChain
    let findings: Findings
    let search: ArchiveSearch
    /// As it is now: a server that is at work goes on archiving and deleting.
    let link: () -> AuditLink

    /// - Returns: how many records there are that the database has not.
    func run() throws -> Int {
        let begin = link()
        var place = begin.deleted
        var count = 0
        if place.sequence > 0 {
            findings.note(
                "\(Findings.records(1...place.sequence)): not verified, because kmsd deleted their archives to enforce "
                    + "audit.archive_days or audit.archive_megabytes"
                    + (begin.management.copied > 0 ? "; the copies of their management records were verified" : ""))
        }
        for archive in try search.archives()
        where archive.first > place.sequence && archive.first <= begin.archived.sequence {
            var walk = Walk(archive, after: place, chain: chain, findings: findings, missing: missing)
            do {
                _ = try ArchiveReader.read(archive.path) { line in walk.take(line) }
            } catch let error as StartError {
                findings.add("audit log: \(error)")
            }
            walk.end()
            count += walk.count
            place = walk.place
        }
        if place.sequence < begin.archived.sequence {
            missing(place.sequence + 1, begin.archived.sequence)
        } else if place != begin.archived {
            findings.add("audit log: its last archive does not end where the log in the database begins")
        }
        return max(0, count - Int(begin.archived.sequence - begin.removed.sequence))
    }

    private func missing(_ first: Int64, _ last: Int64) {
        // Archives that were deleted since are not missing.
        let first = max(first, link().deleted.sequence + 1)
        guard first <= last else { return }
        let records = "\(Findings.records(first...last)): the archives are not in \(search.places)"
        if search.allowsMissing {
            findings.note("\(records), and were not verified")
        } else {
            findings.add(
                "\(records), or are incomplete; restore them from a copy, or specify their directory with --archives")
        }
    }

    /// Follows the chain through one archive, from mark to mark.
    private struct Walk {
        /// The last mark.
        var place: AuditLink.Mark { part.begin }
        let archive: ArchiveFolder.Archive
        let chain: AuditChain
        let findings: Findings
        let missing: (Int64, Int64) -> Void
        /// Records that are right.
        var count = 0
        private var hasBegun = false
        private var part: ArchivePart

        init(
            _ archive: ArchiveFolder.Archive, after place: AuditLink.Mark, chain: AuditChain, findings: Findings,
            missing: @escaping (Int64, Int64) -> Void
        ) {
            self.archive = archive
            part = ArchivePart(after: place)
            self.chain = chain
            self.findings = findings
            self.missing = missing
        }

        mutating func take(_ line: ArchiveLine) {
            switch line {
            case .record(let record):
                part.append(record, chain)
            case .mark(let mark):
                if hasBegun { finishPart(at: mark) } else { begin(at: mark) }
                part = ArchivePart(after: mark)
            }
        }

        private mutating func begin(at mark: AuditLink.Mark) {
            hasBegun = true
            if part.count > 0 || mark.sequence != archive.first - 1 {
                findings.add("audit log: \(archive.path) was changed or renamed: it does not begin where it should")
            } else if mark.sequence > place.sequence {
                missing(place.sequence + 1, mark.sequence)
            } else if mark.chain != place.chain {
                findings.add("audit log: \(archive.path) does not continue the archive before it")
            }
        }

        private mutating func finishPart(at mark: AuditLink.Mark) {
            if part.ends(at: mark) {
                count += part.count
            } else {
                report(through: mark.sequence)
            }
        }

        private func report(through last: Int64) {
            let first = place.sequence &+ 1
            findings.add(
                "\(Findings.records(first...max(first, last))) in \(archive.path): one was changed, removed, inserted or moved"
            )
        }

        /// Nothing comes after the last mark.
        func end() {
            if part.count > 0 { report(through: part.sequence) }
        }
    }
}

/// Where archives of the audit log are.
package struct ArchiveSearch: Sendable {
    package var folders: [ArchiveFolder]
    /// Archives that are nowhere are no fault.
    package var allowsMissing = false

    /// - Parameter others: folders to which the operator has moved archives.
    package init(_ directory: DataDirectory, others: [String] = []) {
        folders = [ArchiveFolder(of: directory)] + others.map { ArchiveFolder($0) }
    }

    var places: String { folders.map(\.path).joined(separator: " or ") }

    /// In the order of the log; each once.
    func archives() throws(StartError) -> [ArchiveFolder.Archive] {
        var found: [Int64: ArchiveFolder.Archive] = [:]
        for folder in folders {
            for archive in try folder.archives() where found[archive.first] == nil { found[archive.first] = archive }
        }
        return found.values.sorted { $0.first < $1.first }
    }
}
