// SPDX-License-Identifier: Apache-2.0
import KMSFleet

/// One failed thing in one check, such as a site on a server. It has the same ID in each check.
///
/// A failure also has an alert for its group, which is its kind and subject. That one lasts although the text changes.
package struct Alert {
    /// The answer of status in which it appears.
    package struct Place: Codable, Hashable {
        package let question: Finding.Question
        package let subject: String?
    }

    package let groupID: String
    package let place: Place
    /// False for a warning that becomes a failure if it lasts. The grace then does not begin a second time.
    package let isFailure: Bool
    let hurtsClients: Bool

    /// The alerts of one check, by their IDs.
    package static func all(in findings: [Finding]) -> [String: Alert] {
        var alerts: [String: Alert] = [:]
        // The alarm that is about to be sent shows whether its command works again.
        for finding in findings.worstFirst where finding.kind != .alarmFailed {
            guard let kind = failureKind(of: finding) else { continue }
            let subjects: [String?] = finding.subjects.isEmpty ? [nil] : finding.subjects
            for subject in subjects {
                var single = finding
                single.subjects = [subject].compactMap(\.self)
                let alert = Alert(
                    groupID: ([kind] + single.subjects).joined(separator: " "),
                    place: Place(question: finding.question, subject: subject),
                    isFailure: finding.level == .failure, hurtsClients: finding.harm != nil)
                let ids = single.failedThings.map { "\(kind) \($0)" } + (alert.isFailure ? [alert.groupID] : [])
                for id in ids where alerts[id] == nil { alerts[id] = alert }
            }
        }
        return alerts
    }

    private static func failureKind(of finding: Finding) -> String? {
        guard finding.level == .failure else { return finding.kind?.whenLasting?.name }
        if let kind = finding.kind { return kind.name }
        return finding.code ?? finding.question.rawValue
    }
}
