internal import KMSSupport
internal import Synchronization

/// What to do when a program reads more keys than it should have to wait for.
package final class ListingAdvice: Sendable {
    /// From so many keys on. NGINX waits for them about a second when it starts.
    package static var manyKeys: Int { 5_000 }

    package static var remedy: String {
        "Name the keys that the program uses in the setting `keys`, or in the variable KMS_PKCS11_KEYS"
    }

    /// Said once.
    private let isGiven = Atomic(false)

    package init() {}

    package func note(_ count: Int, nanoseconds: UInt64) {
        // With few keys, a second is the fault of the KMS or the network.
        let isSlow = count >= 50 && nanoseconds >= 1_000_000_000
        guard isSlow || count >= ListingAdvice.manyKeys, !isGiven.exchange(true, ordering: .relaxed) else { return }
        Log.warning(
            "C_FindObjects read all \(count) keys that the app sees, in \(nanoseconds / 1_000_000) ms. The program does"
                + " so each time it starts. \(ListingAdvice.remedy)")
    }
}
