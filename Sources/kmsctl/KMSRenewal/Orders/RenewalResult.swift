// SPDX-License-Identifier: Apache-2.0
import CommandSupport

/// How a job last ended with one set of names and settings, whether a timer or a command started it.
package struct RenewalResult: Codable, Equatable {
    package enum Step: String, Codable {
        /// What precedes an order. Every run repeats this step.
        case check
        case order
        case test
    }

    package struct Failure: Codable, Equatable {
        package let message: String
        package let remedy: String?
        package let step: Step
    }

    /// The digest of those names and settings. Without it, the result applies to any.
    package var settings: String?
    package let names: [String]?
    /// Whether each name has passed a challenge in one order, and no order has failed since.
    package private(set) var isProven: Bool = false
    /// The time of the last order in which each name passed a challenge.
    package private(set) var provenAt: Int64?
    /// Whether the CA skips the challenges even in a test, so that no further test can prove more.
    private(set) var isUnprovable: Bool?
    package private(set) var failure: Failure?
    var lastTest: Int64?
    /// A digest of the web servers that were ready at that time.
    package var servers: String?
    /// Since when the first test has been waiting for web servers.
    var waitingSince: Int64?
    var backoff: OrderBackoff = OrderBackoff()

    init(settings: String?, names: [String]?) {
        self.settings = settings
        self.names = names
    }

    package var failedStep: Step? { failure?.step }
    package var needsTest: Bool { !isProven && isUnprovable != true }

    package mutating func fail(_ cause: CommandFailure, at step: Step) {
        if step == .check {
            // The pause after failed orders must not hide their cause.
            guard failedStep == nil || failedStep == .check else { return }
        } else {
            isProven = false
            isUnprovable = nil
        }
        // Only a real order can end a real order's failure.
        if step == .test, failedStep == .order { return }
        failure = Failure(message: cause.message, remedy: cause.remedy, step: step)
    }

    mutating func passCheck() {
        if failedStep == .check { failure = nil }
    }

    mutating func passOrder(_ validation: Validation, at now: Int64) {
        if validation == .complete {
            isProven = true
            provenAt = now
        }
        // An order without challenges does not show that those of a failed test would pass now.
        if validation == .complete || failedStep != .test { failure = nil }
    }

    mutating func passTest(_ validation: Validation, at now: Int64) {
        isProven = validation == .complete
        if isProven { provenAt = now }
        isUnprovable = isProven ? nil : true
        if failedStep != .order { failure = nil }
    }

    /// A failed test is retried after an hour, or sooner with other web servers, and at most five times a day.
    func isTestDue(at now: Int64, servers current: String) -> Bool {
        guard needsTest, backoff.nextOrder(at: now) <= now else { return false }
        return servers != current || !wasTested(inHourBefore: now)
    }

    /// - Parameter site: the arguments with which a `site` command selects the site.
    package func problem(ofSite site: String) -> CommandFailure? {
        guard let failure else { return nil }
        var retry = "To test again now, and to see the details, run `kmsctl site renew \(site) --dry-run`."
        if failedStep == .order {
            retry = "To retry now, and to see the details, run `kmsctl site renew \(site)`."
        }
        return CommandFailure(
            .issuance, failedStep == .test ? "in a test order, \(failure.message)" : failure.message,
            remedy: [failure.remedy, retry].compactMap(\.self).joined(separator: " "))
    }

    func wasTested(inHourBefore now: Int64) -> Bool { lastTest.map((now - 3_599...now + 60).contains) ?? false }
}
