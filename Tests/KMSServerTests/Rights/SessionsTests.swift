import KMSServer
import KMSStore
import KMSSupport
import OpenSSLCrypto
import Testing

@Suite("Sessions")
struct SessionsTests {
    let clock = ManualClock()
    let sessions: Sessions

    init() throws {
        let clock = clock
        sessions = Sessions(in: try ProcessContext.get()) { clock.instant }
    }

    @Test("tokens have 64 random bytes and name their session")
    func tokens() throws {
        let first = try sessions.create(.app("a"))
        let second = try sessions.create(.user("u"))
        #expect(first.utf8.count == 86)
        #expect(first != second)
        #expect(sessions.use(first)?.owner == .app("a"))
        #expect(sessions.use(second)?.owner == .user("u"))
        #expect(sessions.use("something else") == nil)
    }

    @Test(
        "an idle session ends, one in use does not", arguments: [(Sessions.Owner.app("a"), 600), (.user("u"), 86_400)])
    func idle(owner: Sessions.Owner, limit: Int) throws {
        let token = try sessions.create(owner)
        for _ in 0..<3 {
            clock.advance(seconds: limit - 1)
            #expect(sessions.use(token) != nil)
        }
        clock.advance(seconds: limit)
        #expect(sessions.use(token) == nil)
        #expect(sessions.use(token) == nil)
    }

    @Test("terminate ends one session, a new secret all of the app")
    func ends() throws {
        let tokens = try (0..<3).map { _ in try sessions.create(.app("a")) }
        let other = try sessions.create(.app("b"))
        sessions.end(tokens[0])
        #expect(sessions.use(tokens[0]) == nil)
        #expect(sessions.use(tokens[1]) != nil)
        sessions.endAll(of: .app("a"))
        #expect(tokens.allSatisfy { sessions.use($0) == nil })
        #expect(sessions.use(other) != nil)
    }

    @Test("one owner has so many sessions; a further one ends the one that was idle longest")
    func bounded() throws {
        let tokens = try (0..<sessions.maxPerOwner).map { _ in
            try sessions.create(.app("a"))
        }
        clock.advance(seconds: 1)
        let other = try sessions.create(.app("b"))
        for token in tokens.dropFirst() { #expect(sessions.use(token) != nil) }
        let more = try sessions.create(.app("a"))
        #expect(sessions.use(tokens[0]) == nil)
        #expect(tokens.count == Limits().connections && sessions.evicted.value == 1)
        for token in tokens.dropFirst() + [more, other] { #expect(sessions.use(token) != nil) }
        // Those that have ended count no more.
        for token in tokens.dropFirst().prefix(10) { sessions.end(token) }
        for _ in 0..<10 { _ = try sessions.create(.app("a")) }
        #expect(sessions.use(tokens[11]) != nil)
        clock.advance(seconds: 600)
        let fresh = try sessions.create(.app("a"))
        #expect(sessions.use(fresh) != nil)
    }

    @Test("a session with a fixed end is not kept alive by use or renewal")
    func lifetime() throws {
        let first = try sessions.create(.app("a"), lifetime: 100)
        clock.advance(seconds: 60)
        let renewed = try #require(try sessions.renew(first))
        #expect(sessions.use(first) == nil && sessions.use(renewed) != nil)
        #expect(try sessions.renew(first) == nil)
        clock.advance(seconds: 40)
        #expect(sessions.use(renewed) == nil)
    }

    @Test("a session of the console has an idle limit of its own and ends in any case")
    func console() throws {
        let token = try sessions.create(.user("u"), lifetime: 1000, consoleIdle: 300)
        for _ in 0..<3 {
            clock.advance(seconds: 299)
            #expect(sessions.use(token)?.isOfConsole == true)
        }
        clock.advance(seconds: 103)
        #expect(sessions.use(token) == nil)
        let idle = try sessions.create(.user("u"), lifetime: 1000, consoleIdle: 300)
        clock.advance(seconds: 300)
        #expect(sessions.use(idle) == nil)
    }

    @Test("all sessions but the own one end")
    func allButOne() throws {
        let tokens = try (0..<3).map { _ in try sessions.create(.user("u")) }
        sessions.endAll(of: .user("u"), but: tokens[1])
        #expect(tokens.map { sessions.use($0) != nil } == [false, true, false])
    }

    @Test("after five failures a login must wait, twice as long each time, from that address only")
    func throttle() async throws {
        let clock = clock
        let throttle = LoginThrottle { clock.instant }
        for _ in 0..<5 { try await throttle.attempt("u", from: "a", .failure) }
        try await throttle.attempt("u", from: "b")
        try await throttle.attempt("v", from: "a")
        for wait in [1, 2, 4, 8, 16, 32, 60, 60] {
            clock.advance(seconds: wait - 1)
            await #expect(throws: KMSError.self) { try await throttle.attempt("u", from: "a") }
            clock.advance(seconds: 1)
            try await throttle.attempt("u", from: "a", .failure)
        }
        clock.advance(seconds: 60)
        try await throttle.attempt("u", from: "a", .success)
        try await throttle.attempt("u", from: "a", .failure)
        try await throttle.attempt("u", from: "a")
    }
}
