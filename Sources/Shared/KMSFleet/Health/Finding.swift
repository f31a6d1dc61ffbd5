// SPDX-License-Identifier: Apache-2.0

/// One part of the answer to a question about a machine's or a fleet's health.
package struct Finding: Codable, Equatable, Sendable {
    package enum Question: String, Codable, CaseIterable, Sendable {
        /// Do clients get a valid, complete chain now?
        case serving
        /// Would NGINX start again?
        case restart
        /// Will each certificate and credential be replaced in time?
        case renewal
        /// Would the second KMS sign?
        case failover
        /// Does a backup have every key?
        case backup
        /// Is a site's key in a file or exportable, or can an app delete it? It is shown only with a finding.
        case access
    }

    /// From the best to the worst. Only a failure needs someone to act.
    package enum Level: String, Codable, CaseIterable, Comparable, Sendable {
        case ok, unknown, warning, failure

        package static func < (left: Level, right: Level) -> Bool {
            allCases.prefix { $0 != right }.contains(left)
        }
    }

    /// The raw value of its kind, which a later version may have added. Only problems have one.
    package var code: String?
    package let question: Question
    package let level: Level
    /// The sites or machines that it concerns.
    package var subjects: [String]
    package var detail: String
    package var remedy: String?
    /// What has failed at each subject, if the subject has several such things: the sites of a server, for example.
    package var parts: [String]?
    /// Whether a later check will have the answer. Without subjects, that goes for every question.
    package private(set) var isPending: Bool = false

    private enum CodingKeys: String, CodingKey {
        case code = "kind"
        case question, level, subjects, detail, remedy, parts
    }

    package var kind: FindingKind? { code.flatMap(FindingKind.init) }

    package init(_ kind: FindingKind, of subject: String? = nil, _ detail: String, remedy: String? = nil) {
        self.init(kind.row.question, kind.row.level, subject, detail, remedy)
        code = kind.rawValue
    }

    private init(_ question: Question, _ level: Level, _ subject: String?, _ detail: String, _ remedy: String?) {
        self.question = question
        self.level = level
        subjects = [subject].compactMap(\.self)
        self.detail = detail
        self.remedy = remedy
    }

    package static func ok(_ question: Question, of subject: String? = nil, _ detail: String) -> Finding {
        Finding(question, .ok, subject, detail, nil)
    }

    package static func unknown(
        _ question: Question, of subject: String? = nil, _ detail: String, remedy: String? = nil
    ) -> Finding {
        Finding(question, .unknown, subject, detail, remedy)
    }

    /// An answer that this check could not get, and that may hide a failure which an earlier check has seen.
    package static func pending(
        _ question: Question, of subject: String? = nil, _ detail: String, remedy: String? = nil
    ) -> Finding {
        var finding = Finding(question, .unknown, subject, detail, remedy)
        finding.isPending = true
        return finding
    }

    /// Whether clients fail now. The kind of a later version counts by its question.
    package var harm: FindingKind.Harm? {
        guard level == .failure else { return nil }
        guard let kind else { return question == .serving ? .possible : nil }
        return kind.row.harm
    }

    /// The things that have failed, in words that stay the same from one check to the next.
    package var failedThings: [String] {
        if let parts {
            return subjects.isEmpty ? parts : subjects.flatMap { subject in parts.map { "\(subject) \($0)" } }
        }
        // An alarm for each variation of a harmful failure's text would come at every check.
        guard subjects.isEmpty, harm == nil else { return subjects }
        let words = detail.split(separator: " ").filter { $0.first { $0.isLetter || $0.isNumber }?.isNumber != true }
        return [words.joined(separator: " ")]
    }

    /// Its first subjects and its detail.
    package var text: String {
        var seen: Set<String> = []
        let names = subjects.filter { seen.insert($0).inserted }
        guard !names.isEmpty else { return detail }
        let shown = names.prefix(Self.maxSubjectsShown)
        let rest = names.count > shown.count ? " and \(names.count - shown.count) more" : ""
        return "\(shown.joined(separator: ", "))\(rest): \(detail)"
    }

    private static var maxSubjectsShown: Int { 5 }

    /// Joins the findings that differ only in their subjects. So an outage is one line.
    package static func merged(_ findings: [Finding]) -> [Finding] {
        var positions: [[String?]: Int] = [:]
        var result: [Finding] = []
        for finding in findings {
            let identity =
                [finding.question.rawValue, finding.level.rawValue, finding.detail, finding.remedy]
                + (finding.parts ?? [])
            if let position = positions[identity] {
                result[position].subjects += finding.subjects
            } else {
                positions[identity] = result.count
                result.append(finding)
            }
        }
        return result
    }
}

extension [Finding] {
    package var hasFailure: Bool { contains { $0.level == .failure } }

    /// The findings of one level keep their order.
    package var worstFirst: [Finding] {
        Finding.Level.allCases.reversed().flatMap { level in filter { $0.level == level } }
    }
}
