internal import KMSSupport
internal import Synchronization

/// What to do when a program reads more keys than it should have to wait for.
package final class ListingAdvice: Sendable {
    /// From so many keys on. NGINX waits for them about a second when it starts.
    package static var manyKeys: Int { 5_000 }

    package static var remedy: String {
        "Give the program its own app, in a group that contains only the keys that it uses"
    }

    /// Said once.
    private let isGiven = Atomic(false)

    package init() {}

    package func note(_ count: Int, nanoseconds: UInt64) {
        guard count >= ListingAdvice.manyKeys, !isGiven.exchange(true, ordering: .relaxed) else { return }
        Log.warning(
            "C_FindObjects read all \(count) keys that the app sees, in \(nanoseconds / 1_000_000) ms. NGINX and openssl do"
                + " so each time they start. \(ListingAdvice.remedy)")
    }
}
