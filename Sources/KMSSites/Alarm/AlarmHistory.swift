// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSFleet
import KMSSupport

/// What the operator has been told, so that an unchanged failure is announced only once a day.
package struct AlarmHistory: Codable, Equatable {
    /// The last argument of the alarm command.
    package enum Verdict: String, Sendable {
        case ok
        /// A failure is new, or was last announced a day ago.
        case failure
        case stillFailing = "still-failing"
        case recovered
        case test

        /// Whether the operator gets a message. The mail command ignores the other verdicts.
        var isMessage: Bool { self != .ok && self != .stillFailing }
    }

    /// The failures that were announced since all was last well.
    private var announced: Set<String> = []
    private var announcedAt: Int64 = 0
    /// When each announced failure was first found to have ended.
    private var endedAt: [String: Int64] = [:]
    /// Why the alarm command last failed.
    var deliveryFailure: String?
    /// Whether the command has failed to send the last message.
    var hasLostMessage: Bool = false

    /// The first copy survives a full disk, and the second a reboot.
    private static var files: [String] { ["/run/kms-status/alarm.json", "/var/lib/kms-status/alarm.json"] }

    package init() {}

    /// Without a readable copy, a failure is announced again.
    static func load() -> AlarmHistory {
        for file in files {
            if let saved = try? JSONDecoder().decode(
                Self.self, from: Data(GivenFile(path: file, limit: 64 << 20).bytes))
            {
                return saved
            }
        }
        return AlarmHistory()
    }

    func save() {
        guard self != Self.load() else { return }
        for file in Self.files {
            do {
                try PrivateFile.makeFolder(of: file)
                try PrivateFile.replace(file, with: Array(JSONEncoder().encode(self)), mode: 0o600)
            } catch {
                Output.note("warning: \(CommandFailure(error).sentence)")
            }
        }
    }

    /// Returns what to tell, and remembers it as told.
    package mutating func announce(_ findings: [Finding], at now: Int64) -> Verdict {
        // The alarm that is about to be sent shows whether the command works again.
        let failures = findings.filter { $0.level == .failure && $0.kind != .alarmFailed }
        let current = Set(failures.flatMap(Self.identities))
        guard !current.isEmpty else {
            let verdict: Verdict = announced.isEmpty ? .ok : .recovered
            announced = []
            endedAt = [:]
            return verdict
        }
        forgetFailures(otherThan: current, at: now)
        let isRecent = (now - 86_399...now).contains(announcedAt)
        if isRecent, current.isSubset(of: announced) { return .stillFailing }
        announced = isRecent ? announced.union(current) : current
        announcedAt = now
        return .failure
    }

    /// A failure that returns within an hour counts as the same, because another failure can hide it from some checks.
    private mutating func forgetFailures(otherThan current: Set<String>, at now: Int64) {
        announced.subtract(endedAt.filter { $0.value <= now - 3_600 }.keys)
        endedAt = Dictionary(uniqueKeysWithValues: announced.subtracting(current).map { ($0, endedAt[$0] ?? now) })
    }

    /// A detail can have a time or a count, which changes although the failure is the same.
    private static func identities(of finding: Finding) -> [String] {
        let kind = finding.code ?? finding.question.rawValue
        return [kind] + finding.subjects.map { "\(kind) \($0)" }
    }
}
