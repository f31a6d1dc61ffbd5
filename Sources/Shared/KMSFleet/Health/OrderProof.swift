// SPDX-License-Identifier: Apache-2.0
import KMSModel

/// Whether and when each of a site's names has passed the CA's challenge.
package struct OrderProof {
    private let site: String
    private let isProven: Bool
    /// Nil if a version without dates has recorded the order.
    private let time: Int64?

    package init(site: String, isProven: Bool, time: Int64?) {
        self.site = site
        self.isProven = isProven
        self.time = time
    }

    /// The proven sites share one line, which has the oldest date.
    package static func findings(_ proofs: [OrderProof]) -> [Finding] {
        let days = Set(proofs.filter(\.isProven).compactMap(\.time).map { Timestamp(seconds: $0).rfc3339.prefix(10) })
        let oldest = days.min().map { days.count == 1 ? "on \($0)" : "on \($0) or later" }
        return proofs.map { proof in
            guard proof.isProven else {
                return .unknown(.renewal, of: proof.site, "no order with today's settings is known to have succeeded")
            }
            var date = "at an unknown date"
            if proof.time != nil, let oldest { date = oldest }
            return .ok(
                .renewal, of: proof.site, "the last proven order was \(date); DNS and firewalls were not checked since")
        }
    }
}
