// SPDX-License-Identifier: Apache-2.0
import Cryptoki
import KMSBackend
import KMSSupport
import Testing

/// A listing of the keys `key-0`, `key-1` and so on, in which each page takes 200 ms.
private final class Listing: KeyNameListing {
    let hasPublicKeys: Bool
    let pages = Locked(0)
    let failure = Locked<BackendError?>(nil)
    private let count: Int

    init(count: Int, hasPublicKeys: Bool) {
        self.count = count
        self.hasPublicKeys = hasPublicKeys
    }

    static func publicKey(_ number: Int) -> [UInt8] { Array("public key \(number)".utf8) }

    func listNames(page: PageToken?, size: Int?, deadline: Deadline) throws(BackendError) -> KeyNamePage {
        pages.withLock { $0 += 1 }
        Gate.pause(milliseconds: 200)
        if let failure = failure.withLock({ $0 }) { throw failure }
        let start = page.flatMap { Int($0.text) } ?? 0
        let end = min(start + 1_000, count)
        var names = KeyNamePage(next: end < count ? PageToken("\(end)") : nil)
        for number in start..<end { names.keys["key-\(number)"] = hasPublicKeys ? Listing.publicKey(number) : [] }
        return names
    }
}

@Suite("Loading many keys, and loading keys during an outage")
struct KeyLoaderTests {
    private let clock = ManualClock()

    private func rig(keys: Int = 1_000, hasPublicKeys: Bool = true) throws -> (Rig, Listing) {
        let (rig, listing) = (try Rig(), Listing(count: keys, hasPublicKeys: hasPublicKeys))
        rig.backend.state.withLock { $0.keyNames = listing }
        return (rig, listing)
    }

    private func load(_ number: Int, _ rig: Rig, publicKey: [UInt8]?) -> [UInt8]? {
        clock.run { rig.token.postpone(KeyLoader.Load(KeyQuery(label: "key-\(number)"), publicKey: publicKey)) }
    }

    /// Loads the keys, and returns how many had to be searched.
    private func searches(
        _ numbers: some Sequence<Int>, _ rig: Rig, knowsPublicKeys: Bool = true, milliseconds: Int = 50
    ) -> Int {
        numbers.count { number in
            let found = load(number, rig, publicKey: knowsPublicKeys ? Listing.publicKey(number) : nil)
            #expect(found == nil || found == Listing.publicKey(number))
            if found == nil { clock.advance(milliseconds: milliseconds) }
            return found == nil
        }
    }

    @Test("A few keys are searched, however often they are loaded")
    func fewKeys() throws {
        let (rig, listing) = try rig()
        #expect(searches((0..<100).map { $0 % 7 }, rig) == 100)
        #expect(listing.pages.withLock { $0 } == 0)
    }

    @Test("A thousand keys cost eight searches and one page", arguments: [true, false])
    func manyKeys(knowsPublicKeys: Bool) throws {
        let (rig, listing) = try rig()
        #expect(searches(0..<1_000, rig, knowsPublicKeys: knowsPublicKeys) == 8)
        #expect(listing.pages.withLock { $0 } == 1)
    }

    @Test("A large KMS is listed only as long as the searches take")
    func largeKMS() throws {
        let (rig, listing) = try rig(keys: 100_000)
        #expect(searches(99_000..<100_000, rig, milliseconds: 1) == 1_000)
        #expect(listing.pages.withLock { $0 } == 5)
    }

    @Test("A missing name, and a name with another key, are searched")
    func mismatches() throws {
        let (rig, _) = try rig()
        #expect(searches(0..<20, rig) == 8)
        #expect(load(1_000, rig, publicKey: [1]) == nil)
        #expect(load(21, rig, publicKey: [1]) == nil)
    }

    @Test("A listing without public keys serves only those who know them")
    func namesOnly() throws {
        let (rig, listing) = try rig(hasPublicKeys: false)
        #expect(searches(0..<20, rig, knowsPublicKeys: false) == 20)
        #expect(listing.pages.withLock { $0 } == 0)
        #expect(searches(0..<20, rig) == 0)
    }

    @Test("A refused listing is tried once")
    func forbidden() throws {
        let (rig, listing) = try rig()
        listing.failure.withLock { $0 = BackendError(.forbidden, "no") }
        #expect(searches(0..<50, rig) == 50)
        #expect(listing.pages.withLock { $0 } == 1)
    }

    @Test("A later batch checks again, and falls back to the earlier listing during an outage")
    func laterBatch() throws {
        let (rig, listing) = try rig()
        #expect(searches(0..<20, rig, knowsPublicKeys: false) == 8)
        clock.advance(milliseconds: 2_000)
        listing.failure.withLock { $0 = BackendError(.unavailable, "down") }
        #expect(searches(0..<20, rig, knowsPublicKeys: false) == 8)
        #expect(listing.pages.withLock { $0 } == 2)
    }

    @Test(
        "Only an outage lets a key load without a login",
        arguments: [
            (BackendError.Kind.unavailable, false, true), (.timedOut, false, true), (.unavailable, true, false),
            (.unauthenticated, false, false), (.protocolViolation, false, true),
        ])
    func outage(kind: BackendError.Kind, isLocalFailure: Bool, isPostponed: Bool) throws {
        let rig = try Rig(isLoggedIn: false)
        var failure = BackendError(kind, "failed")
        failure.cause = isLocalFailure ? .localFailure : nil
        rig.backend.state.withLock { [failure] in $0.failure = failure }
        #expect(load(0, rig, publicKey: [1]) == nil)
        #expect(throws: CKError.self) { try clock.run { try rig.login() } }
        #expect(load(0, rig, publicKey: [1]) == (isPostponed ? [1] : nil))
        #expect(load(0, rig, publicKey: nil) == nil)
        clock.advance(milliseconds: 2_000)
        #expect(load(0, rig, publicKey: [1]) == nil)
    }
}
