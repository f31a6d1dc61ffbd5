// SPDX-License-Identifier: Apache-2.0

/// One part of the answer to a question about a machine's or a fleet's health.
package struct Finding: Codable, Equatable, Sendable {
    package enum Question: String, Codable, CaseIterable, Sendable {
        /// Do clients get a valid, complete chain now?
        case serving
        /// Would NGINX start again?
        case restart
        /// Will each certificate be replaced in time?
        case renewal
        /// Would the second KMS sign?
        case failover
        /// Does a backup have every key?
        case backup
    }

    /// From the best to the worst. Only a failure needs someone to act.
    package enum Level: String, Codable, CaseIterable, Sendable { case ok, unknown, warning, failure }

    package let question: Question
    package let level: Level
    /// The sites or machines that it concerns.
    package private(set) var subjects: [String]
    package let detail: String
    package let remedy: String?

    package init(
        _ question: Question, _ level: Level, of subject: String? = nil, _ detail: String, remedy: String? = nil
    ) {
        self.question = question
        self.level = level
        subjects = subject.map { [$0] } ?? []
        self.detail = detail
        self.remedy = remedy
    }

    /// Joins the findings that differ only in their subjects. So an outage is one line.
    package static func merged(_ findings: [Finding]) -> [Finding] {
        var positions: [[String?]: Int] = [:]
        var result: [Finding] = []
        for finding in findings {
            let identity = [finding.question.rawValue, finding.level.rawValue, finding.detail, finding.remedy]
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

extension ClosedRange<Int64> {
    /// Whether a certificate with this validity should have been replaced.
    ///
    /// ACME clients renew when a third of the lifetime, or 30 days, are left.
    package func isOverdue(at now: Int64) -> Bool {
        let remaining = upperBound - now
        return remaining < 20 * 86_400 && 4 * remaining < upperBound - lowerBound
    }
}
