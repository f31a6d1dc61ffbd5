import FoundationEssentials
import KMSServer
import KMSStore
import Testing

@Suite("Settings of kmsd serve")
struct SettingsTests {
    private static func load(
        _ file: String? = nil, flags: [String: String] = [:], environment: [String: String] = [:]
    ) throws -> Settings {
        let path = FileManager.default.temporaryDirectory.path + "/kmsd-" + newID() + ".conf"
        defer { try? FileManager.default.removeItem(atPath: path) }
        try Data((file ?? "").utf8).write(to: URL(filePath: path))
        return try Settings.load(
            flags: flags.reduce(into: [:]) { $0[$1.key] = ($1.value, "--" + $1.key) }, file: path,
            environment: environment)
    }

    private static func complaint(_ file: String, environment: [String: String] = [:]) -> String {
        do {
            _ = try load(file, environment: environment)
            return ""
        } catch {
            return "\(error)"
        }
    }

    @Test(
        "nesting that would overflow the parser's stack is refused with its line",
        arguments: [
            ("KEY = 1", "dotted parts"), ("[KEY]", "dotted parts"), ("[[KEY]]", "dotted parts"),
            ("'KEY' = 1", "dotted parts"), ("a = { KEY = 1 }", "dotted parts"),
            ("a = [{ b = '#', KEY = 1 }]", "dotted parts"), ("a = ARRAYS", "levels deep"),
            ("a = TABLES", "levels deep"), ("[LONG]", "longer than 256 bytes"),
        ])
    func nesting(form: String, reason: String) {
        var line = form
        for (name, part) in [("KEY", "a . "), ("ARRAYS", "["), ("TABLES", "{a="), ("LONG", "a")] {
            line = line.replacing(name, with: String(repeating: part, count: 30_000) + "a")
        }
        let complaint = SettingsTests.complaint("# it's the first line\n\(line)\n")
        #expect(complaint.contains(".conf:2: ") && complaint.contains(reason))
    }

    @Test("dots and brackets in values and comments are no nesting")
    func flat() throws {
        let text = String(repeating: "a.[{=", count: 100)
        #expect(try SettingsTests.load("# \(text)\ndata = \"/\(text)\" # \(text)\n").data == "/" + text)
    }

    @Test("flags come before the environment, that before the file, that before the defaults")
    func layers() throws {
        let file = "listen = \"127.0.0.1:1\"\n[limits]\nrequests = 7\nidle_seconds = 8\n[log]\nlevel = \"error\"\n"
        let environment = ["KMSD_LIMITS_IDLE_SECONDS": "9", "KMSD_LISTEN": "127.0.0.1:2, [::1]:3", "KMSD_DATA": ""]
        let settings = try SettingsTests.load(file, flags: ["log.level": "DEBUG"], environment: environment)
        #expect(settings.limits.requests == 7)
        #expect(settings.limits.idleSeconds == 9)
        #expect(settings.limits.bodyBytes == 1_048_576)
        #expect(settings.listen == [try ListenAddress("127.0.0.1:2"), try ListenAddress("[::1]:3")])
        #expect(settings.logLevel == .debug)
        #expect(settings.data == nil)
        let row = try #require(settings.rows.first { $0.name == "limits.idle_seconds" })
        #expect(row.value == "9" && row.origin == "KMSD_LIMITS_IDLE_SECONDS")
    }

    @Test("a unit's own defaults come after the file")
    func unitDefaults() throws {
        let environment = ["KMSD_DEFAULT_LISTEN": "0.0.0.0:8443", "KMSD_DEFAULT_LIMITS_REQUESTS": "5"]
        #expect(try SettingsTests.load(environment: environment).listen == [try ListenAddress("0.0.0.0:8443")])
        let settings = try SettingsTests.load("listen = \"127.0.0.1:1\"\n", environment: environment)
        #expect(settings.listen == [try ListenAddress("127.0.0.1:1")])
        #expect(settings.limits.requests == 5)
        #expect(settings.rows.first { $0.name == "limits.requests" }?.origin == "KMSD_DEFAULT_LIMITS_REQUESTS")
        #expect(throws: SettingError.self) { try SettingsTests.load(environment: ["KMSD_DEFAULT_LISTEN": "nowhere"]) }
    }

    @Test("the console is part of the API's addresses unless it has some of its own")
    func console() throws {
        let plain = try SettingsTests.load().console
        #expect(plain.isEnabled && plain.listen.isEmpty && plain.idleSeconds == 900)
        let own = try SettingsTests.load("[console]\nlisten = \"[::1]:9443\"\nidle_seconds = 60\n").console
        #expect(own.listen == [try ListenAddress("[::1]:9443")] && own.idleSeconds == 60)
        #expect(try !SettingsTests.load(environment: ["KMSD_CONSOLE_ENABLED": "false"]).console.isEnabled)
        #expect(SettingsTests.complaint("console.idle_seconds = 59\n").contains("from 60 to 86400"))
    }

    @Test("the defaults expose nothing, and a file that others can change is refused")
    func safety() throws {
        let defaults = try SettingsTests.load()
        #expect(defaults.listen == [try ListenAddress("127.0.0.1:8443")] && defaults.retention == AuditRetention())
        #expect(!defaults.metrics.isPublic && defaults.metrics.listen == nil && !defaults.isStandby)
        let folder = try TestFile.temporaryFolder()
        defer { folder.remove() }
        let file = try folder["kmsd.conf"].write([], mode: 0o646).path
        let error = #expect(throws: SettingError.self) { try Settings.load(flags: [:], file: file, environment: [:]) }
        #expect(error?.description.contains("chmod o-w") == true)
        let directory = DataDirectory(folder.path)
        try folder["retention.conf"].write("audit.keep_days = 9".utf8)
        #expect(Settings.retentionProblem(in: directory) == nil)
        try folder["retention.conf"].write("metrics.public = true".utf8)
        #expect(Settings.retentionProblem(in: directory)?.contains("not a retention limit") == true)
    }

    @Test("each limit's setting changes that limit")
    func limits() throws {
        let fields: [String: KeyPath<Settings, Int>] = [
            "body_bytes": \.limits.bodyBytes, "header_field_bytes": \.limits.headerFieldBytes,
            "header_bytes": \.limits.headerBytes, "header_count": \.limits.headerCount,
            "connections": \.limits.connections, "connections_per_address": \.limits.connectionsPerAddress,
            "handshake_seconds": \.limits.handshakeSeconds, "head_seconds": \.limits.headSeconds,
            "body_seconds": \.limits.bodySeconds, "answer_seconds": \.limits.answerSeconds,
            "stop_seconds": \.limits.stopSeconds, "login_failures": \.limits.login.failures,
            "login_wait_seconds": \.limits.login.longestWait, "login_entries": \.limits.login.entries,
            "all_bodies_bytes": \.limits.allBodiesBytes,
        ]
        let flags = fields.map { ("limits." + $0.key, "\(Settings()[keyPath: $0.value] + 1)") }
        let settings = try SettingsTests.load(flags: Dictionary(uniqueKeysWithValues: flags))
        #expect(fields.filter { settings[keyPath: $0.value] != Settings()[keyPath: $0.value] + 1 }.keys.sorted() == [])
        let audit = ["keep_days", "database_megabytes", "archive_days", "archive_megabytes", "management_days"]
        let file = audit.enumerated().map { "audit.\($1) = \(100 + $0)\n" }.joined()
        let kept = try SettingsTests.load(file).retention
        let values = [
            kept.keepDays, kept.databaseMegabytes, kept.archiveDays, kept.archiveMegabytes, kept.managementDays,
        ]
        #expect(values == [100, 101, 102, 103, 104])
    }

    @Test("paths are beside the file")
    func paths() throws {
        let settings = try SettingsTests.load("data = \"data\"\n[tls]\ncertificate = \"/c.pem\"\nkey = \"k.pem\"\n")
        #expect(settings.data == FileManager.default.temporaryDirectory.path + "/data")
        #expect(settings.tls?.certificate == "/c.pem")
        #expect(settings.tls?.key.hasSuffix("/k.pem") == true && settings.tls?.key.hasPrefix("/") == true)
    }

    @Test(
        "what is wrong is named with its line",
        arguments: [
            ("a = 1\n", ":1: unknown key \"a\" in the configuration file; known keys: data, listen, standby, tls,"),
            ("[limits]\n\nrequest = 1\n", ":3: unknown key \"request\" in [limits]; known keys: body_bytes,"),
            ("[limits]\nrequests = 0\n", ":2: limits.requests must be an integer from 1 to 1000000"),
            ("[limits]\nrequests = \"1\"\n", ":2: limits.requests must be an integer from 1 to 1000000, not a string"),
            ("limits = 1\n", ":1: unknown key \"limits\""),
            ("listen = \"nowhere\"\n", ":1: \"nowhere\" needs both a host and a port"),
            ("listen = []\n", ":1: listen must be HOST:PORT"),
            ("data = \"\"\n", ":1: data must be a non-empty string"),
            ("[log]\nlevel = \"loud\"\n", ":2: log.level must be one of trace"),
            ("[tls]\nkey = \"x\"\n", ":2: tls.certificate and tls.key must be used together"),
            ("[metrics]\nlisten = \"0.0.0.0:9464\"\n", ":2: metrics.listen must be 127.0.0.1:PORT"),
            ("[metrics]\nlisten = \"10.1.2.3:9464\"\n", ":2: metrics.listen must be 127.0.0.1:PORT"),
            ("listen = \n", ":1: "), ("[limits\n", ":1: "), ("\u{0}", "is not UTF-8 text"),
        ])
    func mistakes(file: String, complaint: String) {
        #expect(SettingsTests.complaint(file).contains(complaint))
    }

    @Test("a variable is checked, also when a flag overrides it")
    func variable() {
        #expect(
            SettingsTests.complaint("", environment: ["KMSD_LIMITS_REQUESTS": "many"])
                == "KMSD_LIMITS_REQUESTS: limits.requests must be an integer from 1 to 1000000")
        #expect(SettingsTests.complaint("", environment: ["KMSD_AUDIT_FLUSH": "perhaps"]).contains("true or false"))
        #expect(throws: SettingError.self) {
            _ = try SettingsTests.load(flags: ["audit.flush": "true"], environment: ["KMSD_AUDIT_FLUSH": "perhaps"])
        }
    }

    @Test("a file that cannot be read is an error, and so is an unknown flag")
    func unreadable() {
        #expect(throws: SettingError.self) {
            _ = try Settings.load(flags: [:], file: "/nowhere/kmsd.conf", environment: [:])
        }
        #expect(throws: SettingError.self) { try Settings.check(flags: ["limits.nothing": ("1", "--set")]) }
    }
}
