import FortanixAPI
import FoundationEssentials
import Glibc
import Hummingbird
import KMSServer
import KMSStore
import KMSSupport
import Logging
import NIOCore
import NIOPosix
import Testing

/// A KMS on a data directory of its own, asked without a network.
struct TestKMS {
    static let password = "correct horse battery staple"

    /// The tests provoke many notices, which would hide a failure.
    static var logger: Logger {
        var logger = Logger(label: "test")
        logger.logLevel = .error
        return logger
    }

    let core: KMSCore
    let directory: DataDirectory
    let responder: RouterResponder<KMSContext>
    /// The source address of the requests.
    var clientAddress: SocketAddress?

    /// - Parameters:
    ///   - blocking: where passwords are hashed.
    ///   - slow: where keys are made, and slow operations run.
    static func run(
        flush: AuditLog.Flush = .soon, blocking: NIOThreadPool = .singleton, slow: NIOThreadPool? = nil,
        _ body: @Sendable @escaping (TestKMS) async throws -> Void
    ) async throws {
        raiseFileLimit()
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        try await run(on: directory, flush: flush, blocking: blocking, slow: slow, body)
    }

    /// On a directory that outlives the run.
    static func run(
        on directory: DataDirectory, flush: AuditLog.Flush = .soon, blocking: NIOThreadPool = .singleton,
        slow: NIOThreadPool? = nil,
        _ body: (TestKMS) async throws -> Void
    ) async throws {
        let store = try DataStore.open(directory, masterKey: MasterKeySource())
        // Neither a login delay nor a search of the audit log may expire while other tests occupy Swift's threads.
        let now = ContinuousClock.now
        let core = try KMSCore(
            store: store, flushAudit: flush, logger: logger, blocking: blocking,
            keyUseThreads: slow ?? WorkQueue.keyUseThreads, keyMakingThreads: slow ?? WorkQueue.keyMakingThreads,
            logSearchLimit: .seconds(3_600),
            throttleClock: { now })
        core.status.become(.serving)
        try await body(TestKMS(core: core, directory: directory, responder: Routes.router(for: core).buildResponder()))
        try core.close()
    }

    /// A router lives as long as its process, and with it about ten open files. All tests need more than the usual 1,024.
    private static func raiseFileLimit() {
        var limit = rlimit()
        let files = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        guard getrlimit(files, &limit) == 0 else { return }
        limit.rlim_cur = limit.rlim_max
        _ = setrlimit(files, &limit)
    }

    /// Authorization of the administrator, with the account selected.
    func administrator() async throws -> String {
        let basic = "Basic " + Data("admin@localhost:\(TestKMS.password)".utf8).base64EncodedString()
        let token = try await ask(.post, "/sys/v1/session/auth", as: basic).json(AuthResponse.self).accessToken
        let bearer = "Bearer \(token)"
        let accounts = try await ask(.get, "/sys/v1/users/accounts", as: bearer).json([String: [String]].self)
        let account = try #require(accounts.keys.first)
        let selected = try await ask(.post, "/sys/v1/session/select_account", #"{"acct_id":"\#(account)"}"#, as: bearer)
        #expect(selected.status == 200)
        return bearer
    }

    struct TestApp {
        var id: String
        var group: String
        /// Basic with the API key.
        var authorization: String
    }

    /// A group with an app in it.
    func app(_ name: String, permissions: [String]? = nil) async throws -> TestApp {
        let admin = try await administrator()
        let group = try await ask(.post, "/sys/v1/groups", #"{"name":"\#(name)"}"#, as: admin).json(Group.self).groupID
        let list = try permissions.map { String(decoding: try JSONEncoder().encode($0), as: UTF8.self) }
        let groups = list.map { #"{"\#(group)":\#($0)}"# } ?? #"["\#(group)"]"#
        let app = try await ask(.post, "/sys/v1/apps", #"{"name":"\#(name)","add_groups":\#(groups)}"#, as: admin)
            .json(App.self)
        let credential = try await ask(.get, "/sys/v1/apps/\(app.appID)/credential", as: admin)
            .json(AppCredentialResponse.self)
        let secret = try #require(credential.credential.secret)
        let key = Data("\(app.appID):\(secret)".utf8).base64EncodedString()
        #expect(key.utf8.count == 108)
        return TestApp(id: app.appID, group: group, authorization: "Basic \(key)")
    }
}
