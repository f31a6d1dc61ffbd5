// SPDX-License-Identifier: Apache-2.0

extension ServerReport {
    package static var maxFindings: Int { 32 }
    package static var maxParts: Int { 16 }

    /// Keeps the worst problems.
    package mutating func setFindings(_ all: [Finding]) {
        findings = Finding.merged(all.filter { $0.level >= .warning }).worstFirst.prefix(Self.maxFindings)
            .map(Self.shortened)
    }

    /// Adds a failure of the report itself.
    package mutating func addFailure(_ detail: String) {
        findings = [Finding(.runFailed, Self.bounded(detail))] + (findings ?? []).prefix(Self.maxFindings - 1)
    }

    package mutating func addTruncation(of siteCount: Int) {
        addFailure("the report lacks some of its \(siteCount) sites")
    }

    /// Adds the server's worst answer to each question, among those that are neither ok nor failures.
    package mutating func setDoubts(_ all: [Finding]) {
        let open = Finding.merged(all.filter { $0.level == .unknown || $0.level == .warning }).worstFirst
        let worst = Finding.Question.allCases.compactMap { question in open.first { $0.question == question } }
        doubts = worst.isEmpty ? nil : worst.map(Self.shortened)
    }

    private static func shortened(_ original: Finding) -> Finding {
        var finding = original
        finding.subjects = []
        finding.detail = bounded(original.text)
        // A reader must not be told to run a command that another machine has chosen.
        finding.remedy = nil
        let things = Set(original.failedThings).sorted().map(bounded)
        // The count tells a further failure from those that have no room.
        finding.parts = things.count > maxParts ? things.prefix(maxParts - 1) + ["\(things.count) in all"] : things
        if things.isEmpty { finding.parts = nil }
        return finding
    }

    /// The start of a text that fits into a field.
    package static func bounded(_ text: String) -> String {
        var size = 0
        return String(
            text.prefix { character in
                size += character.utf8.count
                return size <= maxTextBytes
            })
    }
}

extension ReceivedReport {
    /// The first failure that no entry of a site shows.
    var problem: String? {
        let failures = (header.findings ?? []).filter { $0.level == .failure }
        guard !failures.isEmpty else { return nil }
        let states = Set(sites.filter(\.site.isFailure).map(\.site.state))
        return failures.first { !states.contains($0.kind?.name ?? "") }?.detail
    }
}

extension FleetTable.Server {
    /// What the machine has reported. The other fields show a renewer's sites, and serve a reader of only some groups.
    var reportedFindings: [Finding] {
        let listed = findings ?? []
        return listed.hasFailure ? listed : failuresInOtherFields + listed
    }

    private var failuresInOtherFields: [Finding] {
        var found: [Finding] = []
        if let problem { found.append(Finding(starts == false ? .startFails : .runFailed, problem)) }
        let troubled = troubled_sites ?? []
        found += Finding.merged(troubled.compactMap(\.failure))
        if sites.failing > troubled.count(where: \.isFailure) {
            let verb = sites.failing == 1 ? "has" : "have"
            found.append(
                Finding(
                    role == .server ? .serverFailing : .renewalFailed, "\(sites.failing) of its sites \(verb) failed"))
        }
        return found
    }
}

extension ServerReport.Site {
    var failure: Finding? {
        if let kind = FindingKind(rawValue: state), kind.row.level == .failure {
            return Finding(kind, of: name, cause ?? state)
        }
        return isFailure ? Finding(.stepFailed, of: name, cause ?? state) : nil
    }
}
