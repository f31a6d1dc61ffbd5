import FortanixAPI
import FoundationEssentials
import HTTPTypes
import KMSModel
import Testing

@Suite("The browser console")
struct ConsoleTests {
    private static var folder: URL {
        URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
            .appending(path: "Sources/kmsd/CConsole/Files")
    }

    /// Below the folder, without what is there for the type check alone.
    private static func files() throws -> [String] {
        try FileManager.default.subpathsOfDirectory(atPath: folder.path).sorted().filter { name in
            name.contains(".") && name != "jsconfig.json" && !name.hasSuffix(".d.ts")
        }
    }

    private static let directives: Set<Substring> = [
        "connect-src 'self'", "form-action 'none'", "base-uri 'none'", "frame-ancestors 'none'",
        "require-trusted-types-for 'script'",
    ]
    private static let isolation: Set<String> = [
        "referrer-policy: no-referrer", "cross-origin-opener-policy: same-origin",
        "cross-origin-resource-policy: same-origin",
    ]

    @Test("every file is served as it stands in the folder, and may load nothing from elsewhere")
    func files() async throws {
        try await TestKMS.run { kms in
            let names = try ConsoleTests.files()
            #expect(names.count > 20)
            for name in names {
                let path = "/console/" + (name == "index.html" ? "" : name)
                let answer = try await kms.ask(.get, path)
                #expect(answer.status == 200, "\(name) is not in console.c")
                let file = ConsoleTests.folder.appending(path: name)
                #expect(try answer.text == String(contentsOf: file, encoding: .utf8))
                let policy = try #require(answer.headers[.contentSecurityPolicy])
                #expect(policy.hasPrefix("default-src 'none'; script-src 'self';") && !policy.contains("unsafe"))
                #expect(ConsoleTests.directives.isSubset(of: policy.split(separator: "; ")))
                #expect(
                    ConsoleTests.isolation.isSubset(of: answer.headers.map { "\($0.name.canonicalName): \($0.value)" }))
                #expect(answer.headers[.contentType]?.isEmpty == false)
                #expect(answer.headers[.xContentTypeOptions] == "nosniff")
                var headers: HTTPFields = [:]
                headers[.ifNoneMatch] = answer.headers[.eTag]
                let again = try await kms.send(.get, path, headers)
                #expect(again.status == 304 && again.text.isEmpty)
            }
        }
    }

    @Test func theConsoleGetsItsConstantsFromKMSD() async throws {
        try await TestKMS.run { kms in
            let module = try await kms.ask(.get, "/console/constants.js")
            #expect(module.text.contains("export const soonDays = 30;"))
            #expect(module.text.contains(#"export const defaultSizes = { EC: "NistP384", RSA: "3072" };"#))
        }
    }

    @Test("the first page loads all modules at once")
    func preloaded() throws {
        let page = try String(contentsOf: ConsoleTests.folder.appending(path: "index.html"), encoding: .utf8)
        for name in try ConsoleTests.files() where name.hasSuffix(".js") && name != "main.js" {
            #expect(page.contains("<link rel=\"modulepreload\" href=\"\(name)\">"), "\(name) is not in index.html")
        }
    }

    @Test("the address alone leads to the console")
    func redirects() async throws {
        try await TestKMS.run { kms in
            for path in ["/", "/console"] {
                let answer = try await kms.ask(.get, path)
                #expect(answer.status == 303 && answer.headers[.location] == "/console/")
            }
            #expect(try await kms.ask(.get, "/console/nothing.js").status == 404)
            #expect(try await kms.ask(.post, "/console/", "{}").status == 405)
        }
    }

    // MARK: Sessions

    private struct Session: Decodable {
        var accessToken: String
        var expiresIn: Int
        var endsIn: Int

        enum CodingKeys: String, CodingKey {
            case accessToken = "access_token"
            case expiresIn = "expires_in"
            case endsIn = "ends_in"
        }
    }

    /// The answer, and the cookie with its properties.
    private static func signIn(_ kms: TestKMS) async throws -> (Session, cookie: String) {
        var headers: HTTPFields = [:]
        headers[.authorization] = "Basic " + Data("admin@localhost:\(TestKMS.password)".utf8).base64EncodedString()
        let answer = try await kms.send(.post, "/console/session", headers)
        #expect(answer.headers[.cacheControl] == "no-store")
        return (try answer.json(Session.self), try #require(answer.headers[.setCookie]))
    }

    private static func status(
        _ kms: TestKMS, _ method: HTTPRequest.Method, _ path: String, bearer: String?, cookie: String?
    ) async throws -> Int {
        var headers: HTTPFields = [:]
        headers[.authorization] = bearer.map { "Bearer \($0)" }
        headers[.cookie] = cookie
        return try await kms.send(method, path, headers).status
    }

    @Test("a session needs both halves of its token, and signing out ends both")
    func halves() async throws {
        try await TestKMS.run { kms in
            let (session, whole) = try await ConsoleTests.signIn(kms)
            #expect(session.accessToken.utf8.count == 43)
            #expect(session.expiresIn == 900 && session.endsIn == 43_200)
            let properties = whole.split(separator: ";").map { $0.drop { $0 == " " } }
            let wanted: Set<Substring> = ["Max-Age=43200", "Path=/", "Secure", "HttpOnly", "SameSite=Strict"]
            #expect(Set(properties.dropFirst()) == wanted)
            let cookie = String(try #require(properties.first))
            let half = String(try #require(cookie.split(separator: "=").last))
            #expect(cookie.hasPrefix("__Host-"))
            let stored = try #require(kms.core.sessions.use(half + session.accessToken))
            #expect(stored.idleLimit == 900)
            let (page, path) = (session.accessToken, "/sys/v1/users/accounts")
            func status(_ bearer: String?, _ cookie: String?) async throws -> Int {
                try await ConsoleTests.status(kms, .get, path, bearer: bearer, cookie: cookie)
            }
            #expect(try await status(page, "other=1; \(cookie)") == 200)
            #expect(try await status(page, nil) == 401)
            #expect(try await status(nil, cookie) == 401)
            #expect(try await status(half, cookie) == 401)
            #expect(try await status(half, nil) == 401)
            // The server gives nobody the whole token.
            let renewed = try await ConsoleTests.status(
                kms, .post, "/sys/v1/session/reauth", bearer: page, cookie: cookie)
            #expect(renewed == 403)
            #expect(
                try await ConsoleTests.status(kms, .delete, "/console/session", bearer: page, cookie: cookie) == 204)
            #expect(try await status(page, cookie) == 401)
        }
    }
}
