// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSFleet
import KMSSupport

/// What one check leaves for the next.
package struct AlarmHistory: Codable, Equatable {
    private var rule: AlarmRule = AlarmRule()
    /// Why the alarm command last failed.
    var deliveryFailure: String?
    /// Whether the command has failed to send the last message.
    var hasLostMessage: Bool = false

    /// The first copy survives a full disk, and the second a reboot.
    private static var files: [String] { ["/run/kms-status/alarm.json", "/var/lib/kms-status/alarm.json"] }

    package init() {}

    /// Without a readable copy, a failure is announced again.
    package static func load() -> AlarmHistory {
        for file in files {
            if let saved = try? JSONDecoder().decode(
                Self.self, from: Data(GivenFile(path: file, limit: 64 << 20).bytes))
            {
                return saved
            }
        }
        return AlarmHistory()
    }

    package func save() {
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
}

extension AlarmHistory {
    /// What version 0.4.0 stored in place of the rule.
    private struct Released: Decodable {
        let announced: [String]
        let announcedAt: Int64
        let endedAt: [String: Int64]
    }

    package init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        deliveryFailure = try members.decodeIfPresent(String.self, forKey: .deliveryFailure)
        hasLostMessage = try members.decode(Bool.self, forKey: .hasLostMessage)
        guard !members.contains(.rule) else {
            rule = try members.decode(AlarmRule.self, forKey: .rule)
            return
        }
        let released = try Released(from: decoder)
        let time = released.announcedAt
        for id in released.announced {
            rule.failures[id] = AlarmRule.Failure(since: time, endedAt: released.endedAt[id], announcedAt: time)
            rule.belief = .somethingFails
        }
    }

    package mutating func announce(_ findings: [Finding], at now: Int64) -> AlarmRule.Verdict {
        // Version 0.4.0 stored only groups, without a place. Their members are known only now.
        for (id, alert) in Alert.all(in: findings) where rule.failures[id] == nil {
            if let group = rule.failures[alert.groupID], group.place == nil { rule.failures[id] = group }
        }
        return rule.announce(findings, at: now)
    }
}
