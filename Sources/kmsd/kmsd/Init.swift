import ArgumentParser
import KMSMaintenance
import KMSStore
import KMSSupport

struct Init: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            abstract: "Create a data directory with a master key, database, CA, account and administrator.")
    }

    @OptionGroup var data: DataOption

    @Option(help: "Email address of the first administrator.")
    var adminEmail = "admin@localhost"

    @Option(
        help: """
            File containing the administrator's password, or - for standard input. Default: KMSD_ADMIN_PASSWORD if set, otherwise a password \
            is generated and printed.
            """)
    var adminPasswordFile: String?

    @Option(help: "Name of the account.")
    var account = "default"

    @Option(
        name: .customLong("host"),
        help: """
            Host name or IP address for the server certificate, in addition to localhost; may be repeated. Default: \
            this machine's host name.
            """)
    var hosts: [String] = []

    @Option(
        help: """
            How to store the master key: in a plain file, in the environment variable KMSD_MASTER_KEY (which you \
            must set), or in a file encrypted with a passphrase.
            """)
    var masterKey = MasterKeyKind.file

    @Option(
        help:
            "Create the master key file at this path instead of in /var/lib/kmsd-key, or DIR-key for another directory."
    )
    var masterKeyFile: String?

    @Option(
        help: """
            File containing the passphrase for --master-key passphrase. Default: KMSD_PASSPHRASE if set, otherwise a \
            prompt.
            """)
    var passphraseFile: String?

    func validate() throws {
        // The secret would become the name of the new file.
        if let masterKeyFile, Redaction.isMisplacedSecret(masterKeyFile) {
            throw ValidationError("--master-key-file: cannot create \(Redaction.hiddenPath)")
        }
        guard masterKey != .environment || masterKeyFile == nil else {
            throw ValidationError("--master-key-file does not apply to --master-key environment, which writes no file")
        }
    }

    func run() throws {
        var initialization = Initialization(directory: data.directory)
        initialization.account = account
        initialization.adminEmail = adminEmail
        initialization.adminPassword = try NewSecret.password(file: adminPasswordFile, variable: "KMSD_ADMIN_PASSWORD")
        initialization.hosts = hosts
        initialization.masterKeyFile = masterKeyFile
        initialization.newMasterKey = try masterKey.make(
            option: "--master-key", variable: "KMSD_MASTER_KEY", passphraseFile: ("--passphrase-file", passphraseFile),
            passphraseVariable: "KMSD_PASSPHRASE")
        let result = try initialization.run()
        Output.line("data directory: \(initialization.directory.path)")
        Output.line("master key:     \(masterKeyPlace(result.masterKeyFile ?? ""))")
        Output.line(
            "backups:        \(initialization.directory.backups.path) (kmsd writes them; kmsd backup --copy-to copies them)"
        )
        Output.line("CA certificate: \(initialization.directory.authorityFile) (clients trust this one)")
        Output.line("server names:   \(result.hosts.joined(separator: " "))")
        Output.line(
            "audit log:      keeps \(RetentionFile.databaseMegabytes) MB in the database and "
                + "\(RetentionFile.archiveMegabytes) MB of archives, then deletes the oldest routine records")
        Output.line("                keeps changes, exports and users' logins for \(RetentionFile.managementDays) days")
        Output.line("audit limits:   \(RetentionFile(in: initialization.directory).path) (kmsd.conf overrides them)")
        Output.line("console:        https://\(consoleHost):8443/console/ (with the default port)")
        Output.line("account:        \(account) \(result.accountID)")
        Output.line("administrator:  \(adminEmail.lowercased())")
        if let password = result.generatedPassword { Output.line("password:       \(password.text)") }
    }

    private var consoleHost: String {
        guard let host = hosts.first(where: { !$0.hasPrefix("*") }) else { return "localhost" }
        return host.contains(":") ? "[\(host)]" : host
    }

    private func masterKeyPlace(_ file: String) -> String {
        switch masterKey {
        case .file: "\(file) (keep a copy elsewhere)"
        case .passphrase: "\(file), under the passphrase (keep a copy of both elsewhere)"
        case .environment: "the one in KMSD_MASTER_KEY, which is stored nowhere (keep a copy)"
        }
    }
}
