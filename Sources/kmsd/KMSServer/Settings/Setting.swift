internal import Configuration
internal import KMSStore
internal import Logging

/// What can be set of `kmsd serve`, one row each. Flags, variables, file, `--check` and the sample file follow this table.
package struct Setting: Sendable {
    package enum Kind: Sendable, Equatable {
        case text
        /// A path, or this word.
        case pathOr(String)
        case flag
        /// An integer within these bounds.
        case number(ClosedRange<Int>)
        case choice([String])
        /// HOST:PORT, one or several.
        case addresses
        /// HOST:PORT on the loopback interface.
        case loopback
        /// Names and addresses of machines, one or several.
        case names

        package var name: String {
            switch self {
            case .text: "a non-empty string"
            case .pathOr(let word): "a file's path, or \(word)"
            case .flag: "true or false"
            case .number(let range): "an integer from \(range.lowerBound) to \(range.upperBound)"
            case .choice(let words): "one of " + words.joined(separator: ", ")
            case .addresses: "HOST:PORT, or an array of these"
            case .loopback: "127.0.0.1:PORT or [::1]:PORT"
            case .names: ServerNames.form + ", or an array of these"
            }
        }
    }

    /// Dotted: what stands before the last dot is the table in the file.
    package let name: String
    package let kind: Kind
    /// nil: there is none.
    let fallback: ConfigContent?
    /// Stores the value, if the reader has one. The layers have checked it.
    let apply: @Sendable (ConfigReader, inout Settings) throws(SettingError) -> Void
    /// Whether SIGHUP is enough for a new value.
    private(set) var isReloaded = false

    /// The variable of the environment.
    package var variable: String {
        "KMSD_" + name.uppercased().map { $0 == "." ? "_" : String($0) }.joined()
    }

    /// The variable for a value that holds when nobody sets another one: a unit's or a container image's.
    var defaultVariable: String { "KMSD_DEFAULT_" + variable.dropFirst("KMSD_".count) }

    package static var logLevels: [String] { ["trace", "debug", "info", "notice", "warning", "error", "critical"] }

    package static var all: [Setting] {
        [
            text("data", .text) { $0.data = $1 },
            list("listen", .addresses, ["127.0.0.1:8443"]) { settings, text throws(SettingError) in
                settings.listen.append(try ListenAddress(text))
            },
            flag("standby", false) { $0.isStandby = $1 },
            text("tls.certificate", .text) { $0.tlsCertificate = $1 }.reloaded,
            text("tls.key", .text) { $0.tlsKey = $1 }.reloaded,
            list("tls.names", .names) { $0.tlsNames.append($1) }.reloaded,
            choice("log.level", logLevels, \.logLevel).reloaded,
            choice("log.format", ["text", "json"], \.logFormat),
            flag("audit.flush", false) { $0.flushAudit = $1 ? .each : .soon },
            text("audit.forward", .pathOr(AuditDestination.journalWord)) { $0.auditDestination = AuditDestination($1) },
            number("audit.keep_days", 1...36_500, \.retention.keepDays).reloaded,
            number("audit.database_megabytes", 64...1_000_000_000, \.retention.databaseMegabytes).reloaded,
            number("audit.archive_days", 1...36_500, \.retention.archiveDays).reloaded,
            number("audit.archive_megabytes", 1...1_000_000_000, \.retention.archiveMegabytes).reloaded,
            number("audit.management_days", 1...36_500, \.retention.managementDays).reloaded,
            number("limits.body_bytes", 1_024...67_108_864, \.limits.bodyBytes),
            number("limits.all_bodies_bytes", 1_024...1_099_511_627_776, \.limits.allBodiesBytes),
            number("limits.header_field_bytes", 1_024...1_048_576, \.limits.headerFieldBytes),
            number("limits.header_bytes", 1_024...1_048_576, \.limits.headerBytes),
            number("limits.header_count", 10...10_000, \.limits.headerCount),
            number("limits.requests", 1...1_000_000, \.limits.requests),
            number("limits.connections", 1...1_000_000, \.limits.connections),
            number("limits.connections_per_address", 1...1_000_000, \.limits.connectionsPerAddress),
            number("limits.handshake_seconds", 1...3_600, \.limits.handshakeSeconds),
            number("limits.head_seconds", 1...3_600, \.limits.headSeconds),
            number("limits.body_seconds", 1...3_600, \.limits.bodySeconds),
            number("limits.answer_seconds", 1...3_600, \.limits.answerSeconds),
            number("limits.idle_seconds", 1...86_400, \.limits.idleSeconds),
            number("limits.stop_seconds", 1...3_600, \.limits.stopSeconds),
            number("limits.login_failures", 1...1_000, \.limits.login.failures),
            number("limits.login_wait_seconds", 1...3_600, \.limits.login.longestWait),
            number("limits.login_entries", 100...1_000_000, \.limits.login.entries),
            flag("metrics.public", false) { $0.metrics.isPublic = $1 },
            text("metrics.listen", .loopback) { settings, text throws(SettingError) in
                settings.metrics.listen = try ListenAddress(text)
            },
            flag("console.enabled", ConsoleSettings().isEnabled) { $0.console.isEnabled = $1 },
            list("console.listen", .addresses) { settings, text throws(SettingError) in
                settings.console.listen.append(try ListenAddress(text))
            },
            number("console.idle_seconds", 60...86_400, \.console.idleSeconds),
        ]
    }
}

// The kinds of rows. A row with a key path takes its default from `Settings()`.
extension Setting {
    private typealias Place<Value> = any WritableKeyPath<Settings, Value> & Sendable
    private typealias Setter<Value> = @Sendable (inout Settings, Value) throws(SettingError) -> Void

    private var reloaded: Setting {
        var setting = self
        setting.isReloaded = true
        return setting
    }

    private static func text(_ name: String, _ kind: Kind, _ fallback: String? = nil, _ set: @escaping Setter<String>)
        -> Setting
    {
        Setting(name: name, kind: kind, fallback: fallback.map { .string($0) }) {
            reader, settings throws(SettingError) in
            if let text = reader.string(forKey: ConfigKey(name)) { try set(&settings, text) }
        }
    }

    private static func list(_ name: String, _ kind: Kind, _ fallback: [String]? = nil, _ add: @escaping Setter<String>)
        -> Setting
    {
        Setting(name: name, kind: kind, fallback: fallback.map { .stringArray($0) }) {
            reader, settings throws(SettingError) in
            for text in reader.stringArray(forKey: ConfigKey(name), default: []) { try add(&settings, text) }
        }
    }

    private static func flag(_ name: String, _ fallback: Bool, _ set: @escaping Setter<Bool>) -> Setting {
        Setting(name: name, kind: .flag, fallback: .bool(fallback)) { reader, settings throws(SettingError) in
            try set(&settings, reader.bool(forKey: ConfigKey(name), default: fallback))
        }
    }

    private static func choice<Value: RawRepresentable<String> & Sendable>(
        _ name: String, _ words: [String], _ place: Place<Value>
    ) -> Setting {
        text(name, .choice(words), Settings()[keyPath: place].rawValue) { settings, word in
            if let value = Value(rawValue: word.lowercased()) { settings[keyPath: place] = value }
        }
    }

    private static func number(_ name: String, _ range: ClosedRange<Int>, _ place: Place<Int>) -> Setting {
        Setting(name: name, kind: .number(range), fallback: .int(Settings()[keyPath: place])) { reader, settings in
            if let number = reader.int(forKey: ConfigKey(name)) { settings[keyPath: place] = number }
        }
    }

    private static func number(_ name: String, _ range: ClosedRange<Int>, _ place: Place<Int?>) -> Setting {
        Setting(name: name, kind: .number(range), fallback: nil) {
            $1[keyPath: place] = $0.int(forKey: ConfigKey(name))
        }
    }
}

/// The settings cannot be used: `FILE:LINE: what is wrong; remedy`, or the flag or variable in the place of the file.
package struct SettingError: Error, Sendable, CustomStringConvertible {
    package var description: String

    package init(_ description: String) { self.description = description }
}
