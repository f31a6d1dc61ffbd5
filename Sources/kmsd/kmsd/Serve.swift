import ArgumentParser
import FoundationEssentials
import KMSServer
import KMSStore
import Logging

struct Serve: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            abstract: "Run the HTTPS server until it receives SIGTERM or SIGINT.",
            discussion:
                "Options override KMSD_* environment variables, which override the configuration file. See kmsd(8).")
    }

    @Option(help: "Configuration file. Default: KMSD_CONFIG if set, otherwise /etc/kmsd/kmsd.conf if it exists.")
    var config: String?

    @Flag(help: "Validate the configuration and TLS files, print each setting with its source, and exit.")
    var check = false

    @Option(help: "Data directory created by kmsd init.")
    var data: String?

    @Option(help: "HOST:PORT to listen on; may be repeated. Port 0 picks a free port. Default: 127.0.0.1:8443.")
    var listen: [String] = []

    @Option(help: "File containing the server certificate and its chain. Default: a certificate from kmsd's own CA.")
    var tlsCertificate: String?

    @Option(help: "Private key file for --tls-certificate.")
    var tlsKey: String?

    @Option(
        help: """
            Log level: trace, debug, info, notice, warning, error or critical. Logs go to standard error. Default: \
            info.
            """)
    var logLevel: String?

    @Option(help: "Log format: text or json. Default: text.")
    var logFormat: String?

    @Flag(help: "Flush each audit record to disk before responding. Slower, but no record is lost on power failure.")
    var flushAudit = false

    @Option(help: "Serve /metrics on this loopback address (127.0.0.1:PORT) over plain HTTP, without authentication.")
    var metricsListen: String?

    @Option(help: ArgumentHelp("Override a configuration setting; may be repeated.", valueName: "name=value"))
    var set: [String] = []

    @OptionGroup var masterKey: MasterKeyOptions

    func validate() throws {
        for text in set where !text.contains("=") {
            throw ValidationError("--set expects NAME=VALUE, for example limits.requests=100, not \"\(text)\"")
        }
        guard (tlsCertificate == nil) == (tlsKey == nil) else {
            throw ValidationError("--tls-certificate and --tls-key must be used together")
        }
        do {
            try Settings.check(flags: flags)
        } catch {
            throw ValidationError(error.description)
        }
    }

    func run() async throws {
        do {
            try await serve()
        } catch {
            // `systemctl status` shows this also while it shows no log, between two tries.
            let reason = "\(error)".prefix { !$0.isNewline }
            ServiceManager(environment: ProcessInfo.processInfo.environment).status(String(reason))
            throw error
        }
    }

    private func serve() async throws {
        // Takes secrets out of the environment, so it comes first.
        let source = masterKey.source()
        let environment = ProcessInfo.processInfo.environment
        let settings = try settings(environment)
        guard !check else {
            try settings.checkFiles()
            return show(settings)
        }
        guard let data = settings.data else {
            throw ValidationError(
                "no data directory is set: use --data, KMSD_DATA or the data setting in the configuration file")
        }
        MemoryArenas.limit()
        let level = LogLevel(settings.logLevel)
        LoggingSystem.bootstrap { label in LineLog(label: label, format: settings.logFormat, level: level) }
        let directory = DataDirectory(data)
        var server = Server(
            directory: directory, settings: settings, logger: Logger(label: "kmsd"),
            writeBackup: BackupProcess(of: directory).run)
        server.masterKey = source
        server.manager = ServiceManager(environment: environment)
        server.nextSettings = { try self.settings(environment) }
        server.onReload = { [logger = server.logger] in
            do {
                let settings = try self.settings(environment)
                level.value = settings.logLevel
                return settings
            } catch {
                logger.error(
                    "cannot read the settings; keeping the current ones",
                    metadata: ["reason": "\(error)"])
                return nil
            }
        }
        async let _ = MemoryArenas.giveBack()
        try await server.run { addresses in
            for address in addresses { Output.line("kmsd: listening on https://\(address)") }
        }
    }

    private func settings(_ environment: [String: String]) throws(SettingError) -> Settings {
        let named = environment["KMSD_CONFIG"].flatMap { $0.isEmpty ? nil : $0 }
        return try Settings.load(flags: flags, file: config ?? named, environment: environment)
    }

    /// By name of the setting. A flag of its own comes before --set.
    private var flags: [String: (text: String, origin: String)] {
        var flags: [String: (text: String, origin: String)] = [:]
        for text in set {
            guard let sign = text.firstIndex(of: "=") else { continue }
            let name = String(text[..<sign])
            flags[name] = (String(text[text.index(after: sign)...]), "--set \(name)")
        }
        for (name, flag, value) in [
            ("data", "--data", data), ("listen", "--listen", listen.isEmpty ? nil : listen.joined(separator: ",")),
            ("tls.certificate", "--tls-certificate", tlsCertificate), ("tls.key", "--tls-key", tlsKey),
            ("log.level", "--log-level", logLevel), ("log.format", "--log-format", logFormat),
            ("audit.flush", "--flush-audit", flushAudit ? "true" : nil),
            ("metrics.listen", "--metrics-listen", metricsListen),
        ] {
            if let value { flags[name] = (value, flag) }
        }
        return flags
    }

    /// As TOML, so that it can become a configuration file.
    private func show(_ settings: Settings) {
        for row in settings.rows {
            Output.line(row.value.map { "\(row.name) = \($0)  # \(row.origin)" } ?? "# \(row.name) is not set")
            if row.name == "listen", row.origin == "default" {
                Output.line("# Unless you set listen, kmsd.service listens on 0.0.0.0:8443 instead.")
            }
        }
    }
}
