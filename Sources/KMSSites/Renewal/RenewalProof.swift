// SPDX-License-Identifier: Apache-2.0
import CommandSupport

/// Whether an order has succeeded with one set of names and settings.
struct RenewalProof: Codable, Equatable {
    struct Failure: Codable, Equatable {
        let message: String
        let remedy: String?
    }

    /// The digest of those names and settings.
    let settings: String
    var isProven: Bool = false
    /// Why the last test failed.
    var failure: Failure?
    var lastTest: Int64?
    /// A digest of the web servers that were ready at that time.
    var servers: String?
    /// Since when the first test has been waiting for web servers.
    var waitingSince: Int64?
    var backoff: OrderBackoff = OrderBackoff()

    /// A failed test is retried after an hour, or sooner with other web servers, and at most five times a day.
    func isTestDue(at now: Int64, servers current: String) -> Bool {
        guard !isProven, backoff.nextOrder(at: now) <= now else { return false }
        return servers != current || !wasTested(inHourBefore: now)
    }

    func problem(ofKey key: String) -> CommandFailure? {
        guard let failure else { return nil }
        let retry = "To test again now, run `kmsctl site renew \(key.shellWord) --dry-run`."
        return CommandFailure(
            .issuance, "in a test order, \(failure.message)",
            remedy: [failure.remedy, retry].compactMap(\.self).joined(separator: " "))
    }

    func wasTested(inHourBefore now: Int64) -> Bool { lastTest.map((now - 3_599...now + 60).contains) ?? false }
}
