internal import Configuration
internal import FoundationEssentials
package import KMSStore
internal import KMSSupport
package import Logging

/// What `kmsd serve` is told: flags over environment over file over the environment's defaults over the data directory's
/// retention limits over our own.
package struct Settings: Sendable {
    /// nil: nobody named one.
    package var data: String?
    package var listen: [ListenAddress] = []
    /// Whether clients can only use and read what it has.
    package var isStandby: Bool = false
    /// Files of another certificate than the own CA's.
    package var tlsCertificate: String?
    package var tlsKey: String?
    /// In the own CA's certificate; empty: those that `kmsd init` was given.
    package var tlsNames: [String] = []
    package var logLevel = Logger.Level.info
    package var logFormat = LogFormat.text
    package var flushAudit = AuditLog.Flush.soon
    package var auditDestination: AuditDestination?
    package var retention = AuditRetention()
    package var limits = Limits()
    package var metrics = MetricsSettings()
    package var console = ConsoleSettings()
    /// Each setting, its value as TOML and where that comes from, for `--check`.
    package var rows: [(name: String, value: String?, origin: String)] = []

    package var tls: (certificate: String, key: String)? {
        tlsCertificate.flatMap { certificate in tlsKey.map { (certificate, $0) } }
    }

    package init() {}

    /// The file that is read when nobody names one.
    package static var defaultFile: String { "/etc/kmsd/kmsd.conf" }

    /// - Parameters:
    ///   - flags: by name of the setting, with the flag as its origin.
    ///   - file: nil: the default one if it is there. KMSD_CONFIG is the caller's business.
    package static func load(
        flags: [String: (text: String, origin: String)], file: String?, environment: [String: String]
    ) throws(SettingError) -> Settings {
        try check(flags: flags)
        let path = file ?? (GivenFile.exists(defaultFile) ? defaultFile : nil)
        let layers: [SettingLayer] = [
            SettingLayer(texts: flags), try .environment(environment), try path.map(fileLayer) ?? SettingLayer([:]),
            .environmentDefaults(environment), .defaults,
        ]
        for layer in layers { try layer.check() }
        let settings = try Settings(layers)
        guard let retention = settings.data.map({ RetentionFile(in: DataDirectory($0)) }), retention.exists else {
            return settings
        }
        return try Settings(layers + [try retentionLayer(retention.path)])
    }

    /// What keeps a server from starting with the directory's `retention.conf`; nil if nothing does.
    package static func retentionProblem(in directory: DataDirectory) -> String? {
        let file: RetentionFile = RetentionFile(in: directory)
        do {
            if file.exists { _ = try retentionLayer(file.path) }
            return nil
        } catch {
            return error.description.replacing(directory.path + "/", with: "")
        }
    }

    private static func retentionLayer(_ path: String) throws(SettingError) -> SettingLayer {
        let layer = try fileLayer(path)
        let limits = AuditRetention().limits.map(\.setting)
        for (name, origin) in layer.origins where !limits.contains(name) {
            throw SettingError("\(origin): \(name) is not a retention limit; move it to kmsd.conf")
        }
        try layer.check()
        return layer
    }

    private static func fileLayer(_ path: String) throws(SettingError) -> SettingLayer { try SettingsFile(path).layer }

    /// What can be said of the flags alone.
    package static func check(flags: [String: (text: String, origin: String)]) throws(SettingError) {
        for (name, flag) in flags where !Setting.all.contains(where: { $0.name == name }) {
            let known = Setting.all.map(\.name).joined(separator: ", ")
            throw SettingError("\(flag.origin): there is no setting \"\(name)\"; known: \(known)")
        }
        try SettingLayer(texts: flags).check()
    }

    private init(_ layers: [SettingLayer]) throws(SettingError) {
        let reader = ConfigReader(providers: layers.map(\.provider))
        for setting in Setting.all { try setting.apply(reader, &self) }
        guard (tlsCertificate == nil) == (tlsKey == nil) else {
            let origin = layers.lazy.compactMap { $0.origins["tls.certificate"] ?? $0.origins["tls.key"] }.first ?? ""
            throw SettingError("\(origin): tls.certificate and tls.key must be used together; set both or neither")
        }
        if tls != nil, !tlsNames.isEmpty {
            let origin = layers.lazy.compactMap { $0.origins["tls.names"] }.first ?? ""
            throw SettingError(
                "\(origin): tls.names applies only to the certificate that kmsd issues, "
                    + "but tls.certificate is also set; remove one of them")
        }
        rows = Setting.all.map { setting in
            let origin = layers.lazy.compactMap { $0.origins[setting.name] }.first
            return (setting.name, Settings.shown(setting, in: reader), origin ?? "not set")
        }
    }

    /// A setting's name for messages: the flag that gave it, else its name and where it stands.
    package func name(of setting: String) -> String {
        let origin = rows.first { $0.name == setting }?.origin ?? "not set"
        return origin.hasPrefix("--") ? origin : "\(setting) (\(origin))"
    }

    /// Names of the settings that are others in `new`, and that a running server does not take.
    func needingRestart(for new: Settings) -> [String] {
        zip(Setting.all, zip(rows, new.rows)).filter { setting, rows in
            !setting.isReloaded && rows.0.value != rows.1.value
        }.map(\.0.name)
    }

    private static func shown(_ setting: Setting, in reader: ConfigReader) -> String? {
        let key = ConfigKey(setting.name)
        switch setting.kind {
        case .text, .pathOr, .choice, .loopback: return reader.string(forKey: key).map(quoted)
        case .flag: return reader.bool(forKey: key).map { "\($0)" }
        case .number: return reader.int(forKey: key).map { "\($0)" }
        case .addresses, .names:
            return reader.stringArray(forKey: key).map { "[" + $0.map(quoted).joined(separator: ", ") + "]" }
        }
    }

    /// A TOML string: JSON's rules are a part of TOML's.
    private static func quoted(_ text: String) -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .withoutEscapingSlashes
        return (try? encoder.encode(text)).map { String(decoding: $0, as: UTF8.self) } ?? "\"\""
    }
}

package enum LogFormat: String, Sendable {
    case text, json
}

/// Who may read /metrics.
package struct MetricsSettings: Sendable {
    /// Anybody who reaches the API.
    package var isPublic = false
    /// Anybody on this machine, over plain HTTP.
    package var listen: ListenAddress?

    package init() {}
}
