// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport

/// Keeps hedges from multiplying the load of a slow KMS. A slot earns one with every five signatures, and one a second.
///
/// Only tasks use it. They share one thread, so it needs no lock.
package final class HedgeBudget: @unchecked Sendable {
    /// All signatures that a slot has in progress can be hedged together.
    private static var maxHedges: Int { 256 }
    private static var signaturesPerHedge: Int { 5 }

    /// The unit is one signature's earnings.
    @exclusivity(unchecked) private var credit: Int = maxHedges * signaturesPerHedge
    @exclusivity(unchecked) private var lastRefill: UInt64 = Deadline.now

    package init() {}

    package func noteSignature() { earn(1) }

    package func take() -> Bool {
        let seconds: UInt64 = (Deadline.now &- lastRefill) / 1_000_000_000
        lastRefill &+= seconds &* 1_000_000_000
        earn(Int(min(seconds, UInt64(Self.maxHedges))) * Self.signaturesPerHedge)
        guard credit >= Self.signaturesPerHedge else { return false }
        credit -= Self.signaturesPerHedge
        return true
    }

    private func earn(_ amount: Int) { credit = min(credit + amount, Self.maxHedges * Self.signaturesPerHedge) }
}
