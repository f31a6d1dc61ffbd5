// SPDX-License-Identifier: Apache-2.0

extension FindingKind {
    package struct Row: Sendable {
        package let question: Finding.Question
        package let level: Finding.Level
        /// Nil unless clients fail now.
        package let harm: Harm?
        fileprivate let name: String?

        init(_ question: Finding.Question, _ level: Finding.Level, harm: Harm? = nil, name: String? = nil) {
            self.question = question
            self.level = level
            self.harm = harm
            self.name = name
        }
    }

    /// How sure it is that clients fail.
    package enum Harm: Comparable, Sendable { case possible, probable, certain }

    /// The name as a site's state, and in `problem_kinds`.
    package var name: String { row.name ?? rawValue }

    package var level: Finding.Level { row.level }

    /// The failure that this warning becomes once it has lasted.
    package var whenLasting: FindingKind? {
        switch self {
        case .nodeDown: .cannotFailOver
        case .runFailedRecently: .runFailed
        case .shortOutage: .renewalBlocked
        case .backupPending: .backupMissing
        case .masterKeyUntested: .masterKeyOverdue
        default: nil
        }
    }
}
