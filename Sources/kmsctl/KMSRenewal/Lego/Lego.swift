// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSChains
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// The ACME client lego, version 4.5 to 4.x, or 5.3 and later. It sees only the CSR.
///
/// Each call runs in an empty directory with a link to the accounts. So lego never finds an old certificate or a
/// configuration file, and never overwrites a certificate of the operator's.
package final class Lego: Issuer {
    package struct Outcome {
        package let log: LegoLog
        package let failure: Subprocess.Failure?
        let accountURL: String?
    }

    package let setup: ACMESettings
    package var state: String { setup.stateDirectory }
    package var options: LegoOptions { setup.options }
    package var user: LegoUser? { setup.user }
    private var version: Int = 4
    var accounts: LegoAccounts { LegoAccounts(state: state) }

    /// DNS changes can take many minutes to propagate.
    private static var timeoutSeconds: Int { 3_600 }
    /// An order with HTTP challenges usually takes a few seconds.
    private static var slowSeconds: Int { 20 }
    /// How long the CA may take to issue. lego's default is 30 s, and it polls 60 times in this period.
    private static var issuanceSeconds: Int { 300 }

    init(_ setup: ACMESettings) { self.setup = setup }

    package var server: String { options.server }

    package var settings: [String] {
        options.words + (options.requiresImportedAccount ? [options.importedAccount ?? ""] : [])
    }

    package func advice(on chain: CertificateChain?) -> RenewalAdvice { RenewalAdvice(from: connection, chain: chain) }

    package func revoke(_ chain: CertificateChain, signedBy sign: ([UInt8], SigningAlgorithm) throws -> [UInt8]) throws
    {
        do {
            try connection.revoke(chain, signedBy: sign)
        } catch let error as TransportError {
            throw CommandFailure(.issuance, error.message)
        }
    }

    private var connection: CAConnection {
        // The same CAs that lego trusts.
        let files = options.variable("LEGO_CA_CERTIFICATES")?.split(separator: ":")
        var tls = TLSOptions(authorities: files?.flatMap { (try? KeyFileInput.authorities(String($0))) ?? [] })
        tls.addsSystemAuthorities = ["1", "t", "true"].contains(
            options.variable("LEGO_CA_SYSTEM_CERT_POOL")?.lowercased())
        tls.serverName = options.variable("LEGO_CA_SERVER_NAME")
        return CAConnection(directory: server, tls: tls, proxy: .fromEnvironment(options.variable))
    }

    package func checkReady() throws {
        for account in accounts.folders {
            // lego writes these in place. If it is killed or the disk is full, they stay empty and every run fails.
            for path in [account, account + "/keys"].flatMap(LegoAccounts.keys) + [account + "/account.json"] {
                var status = stat()
                if lstat(path, &status) == 0, status.st_size == 0 { rename(path, path + ".empty") }
            }
        }
        // An older lego can still renew, and nothing is gained if the certificate expires.
        try checkInstallation(isForTests: options.has(Self.deactivationOption))
    }

    /// Whether lego runs, and can read its accounts. This changes nothing.
    ///
    /// - Parameter isForTests: whether lego must be able to place a test order.
    package func checkInstallation(isForTests: Bool = true) throws {
        try user?.check()
        let installed = try installedVersion()
        version = installed.major
        if isForTests, try !deactivatesValidations(installed) {
            throw CommandFailure(
                .issuance,
                "the installed lego is too old to test a renewal: kmsctl needs 4.5 or later, and of lego 5 at least 5.3",
                remedy: "Install lego's own release in /usr/local/bin.")
        }
        for account in accounts.folders {
            // lego 5 would replace the registration, and the old account could no longer revoke its certificates.
            if version == 5, LegoAccounts.keys(in: account).isEmpty, !LegoAccounts.keys(in: account + "/keys").isEmpty {
                throw CommandFailure(
                    .issuance, "lego 5 is installed, but \(account) has the format of lego 4",
                    remedy: "Run: lego migrate --account-only --path \(state.shellWord)")
            }
        }
    }

    static var deactivationOption: String { "always-deactivate-authorizations" }

    /// lego 5.0 to 5.2 accept the option, and ignore it.
    private func deactivatesValidations(_ installed: (major: Int, minor: Int?)) throws -> Bool {
        guard let minor = installed.minor else {
            let help = try capture("run", "--help")
            if let failure = help.failure {
                throw CommandFailure(
                    .issuance, "`lego run --help` \(failure.reason): \(help.output.prefix { !$0.isNewline })",
                    remedy: "Repair lego's installation.")
            }
            return help.output.contains("--" + Self.deactivationOption)
        }
        return installed.major == 5 ? minor >= 3 : installed.major == 4 && minor >= 5
    }

    /// Whether the installed lego has `--profile`, which 4.9 lacks.
    package func supportsProfiles() -> Bool {
        let help = try? capture("run", "--help")
        return help?.output.split(whereSeparator: \.isWhitespace).contains("--profile") == true
    }

    /// Registers an account if there is none.
    package func order(_ request: CSR, for names: [AlternativeName], in directory: String) throws -> Validation {
        let directory = Target.absolute(directory)
        let file = directory + "/request.csr"
        try PrivateFile.write(Array(request.pem.utf8), to: file)
        if options.has("profile"), !supportsProfiles() {
            throw CommandFailure(
                .issuance, "the site requires an ACME profile, which the installed lego lacks", cause: .unsupported,
                remedy: "Install lego's own release in /usr/local/bin.")
        }
        var profile = options.preferredProfile
        if profile != nil, !supportsProfiles() { profile = nil }
        func arguments(_ options: LegoOptions) -> [String] {
            var options = options
            options.setDefault("profile", profile)
            if options.variable("LEGO_CERT_TIMEOUT") == nil {
                options.setDefault("cert.timeout", String(Self.issuanceSeconds))
            }
            return options.run(version: version, own: ["--path", directory, "--csr", file])
        }
        var outcome = try run(in: directory, registers: true, arguments: arguments)
        if profile != nil, outcome.failure != nil, outcome.log.problem?.isAboutProfile == true {
            profile = nil
            outcome = try run(in: directory, registers: true, arguments: arguments)
        }
        guard outcome.failure != nil else { return outcome.log.validation }
        if outcome.log.problem == nil, outcome.log.refusedWait == nil, let outage = advice(on: nil).outage {
            outcome.log.showWithheld()
            let name = names.first?.text.shellWord ?? "NAME"
            throw CommandFailure(
                .issuance, "the CA at \(server) does not respond (\(outage)); the stored certificate is unchanged",
                remedy: "If that CA has closed, move the site with `kmsctl site add \(name) --acme-server URL`.")
        }
        let hasAddress = names.contains { if case .address = $0 { true } else { false } }
        let failure = try failure(
            of: outcome, names: names.map(\.text), result: "the stored certificate is unchanged",
            hint: hasAddress && version < 5 ? "lego 4.9 cannot order IP addresses: use 4.35 or later." : nil)
        throw Self.deferral(in: outcome.log) ?? failure
    }

    /// The URL of the account, which is registered if the CA does not know it.
    ///
    /// lego 4 has no command for that. So this starts an order, which ends at its missing CSR. Without a name for the
    /// certificate, lego 5 would read the CSR before it registers.
    func accountURL(in directory: String) throws -> String {
        let directory = Target.absolute(directory)
        let name = version < 5 ? [] : ["--cert.name", "account"]
        let outcome = try run(in: directory, registers: true) {
            $0.run(version: version, own: ["--path", directory, "--csr", directory + "/missing.csr"] + name)
        }
        if let url = outcome.accountURL { return url }
        throw try failure(of: outcome, result: "the account at \(server) is unknown", hint: nil)
    }

    package func revoke(_ chain: CertificateChain, reason: Int, in directory: String) throws {
        let directory = Target.absolute(directory)
        let file = "\(directory)/certificates/\(chain.serial.lowercased()).crt"
        try PrivateFile.makeFolder(of: file)
        try PrivateFile.write(chain.pem(), to: file)
        let outcome = try run(in: directory) { options in
            let common =
                ["--path", directory, version < 5 ? "--domains" : "--cert.name", chain.serial.lowercased()]
                + options.account(version: version)
            let command = version < 5 ? common + ["revoke"] : ["certificates", "revoke"] + common
            return command + ["--keep", "--reason", "\(reason)"]
        }
        // lego 5 can exit with 0 although it has revoked nothing.
        if outcome.log.confirmsRevocation || outcome.log.problem?.type == "alreadyRevoked" { return }
        var failure = try failure(
            of: outcome, result: "the CA did not confirm the revocation",
            hint: "Use the --state, --server and --email with which the certificate was ordered.")
        if let problem = outcome.log.problem, problem.type != "serverInternal" { failure.cause = .refusedRevocation }
        guard let deferral = Self.deferral(in: outcome.log) else { throw failure }
        throw CommandFailure(
            .issuance, "the CA did not confirm the revocation: \(deferral.reason)",
            remedy: "Try again in \(Output.duration(seconds: deferral.seconds)).")
    }

    /// Runs lego with the imported account. If that is lost, lego's own account keeps the site renewed.
    ///
    /// - Parameter registers: whether a required account is registered if the CA does not know it.
    private func run(in directory: String, registers: Bool = false, arguments: (LegoOptions) -> [String]) throws
        -> Outcome
    {
        let options = try options.relocated(to: directory)
        if let key = options.importedAccount.map(accounts.importedKey) {
            var cause = "\(key) is missing"
            if Path.isTaken(key) || options.requiresImportedAccount {
                let account: ACMEAccount = try ACMEAccount(keyFile: key)
                var bound = options
                // lego only checks that the option is present, at a CA that requires external account binding.
                bound.setDefault("eab", "false")
                let outcome = try accounts.withImported(
                    account, for: options, version: version, in: directory
                ) { try spawn(arguments(bound), options, in: directory) }
                guard outcome.failure != nil, let problem = outcome.log.problem, problem.isLostAccount else {
                    return outcome
                }
                if options.requiresImportedAccount {
                    guard registers, problem.type == "accountDoesNotExist" else { return outcome }
                    return try register(account, options, in: directory, thenRun: arguments)
                }
                cause = problem.text
            }
            Output.note("warning: lego uses its own ACME account, because the imported one is lost (\(cause))")
        }
        func withOwnAccount() throws -> Outcome {
            try accounts.withStore(for: options, in: directory) {
                try spawn(arguments(options), options, in: directory)
            }
        }
        let outcome = try withOwnAccount()
        guard registers, outcome.failure != nil, outcome.log.problem?.type == "accountDoesNotExist",
            try accounts.discardUnregistered(for: options)
        else { return outcome }
        return try withOwnAccount()
    }

    /// lego 4 registers a key that it finds without an account file. lego 5 would replace that key, so it registers a
    /// temporary key, and then rolls the account over to the imported one.
    private func register(
        _ account: ACMEAccount, _ options: LegoOptions, in directory: String,
        thenRun arguments: (LegoOptions) -> [String]
    ) throws -> Outcome {
        guard version >= 5 else {
            return try accounts.withImported(account, for: options, version: version, isNew: true, in: directory) {
                try spawn(arguments(options), options, in: directory)
            }
        }
        let scratch: String = directory + "/registration"
        defer { try? FileManager.default.removeItem(atPath: scratch) }
        let common: [String] = ["--path", scratch] + options.account(version: version)
        let created: Outcome = try spawn(["accounts", "register", "--accept-tos"] + common, options, in: directory)
        guard created.failure == nil else { return created }
        let rollover: [String] =
            ["accounts", "keyrollover", "--private-key", accounts.importedKey(account.id)] + common
        let changed: Outcome = try spawn(rollover, options, in: directory, confirms: true)
        return changed.failure == nil ? try run(in: directory, arguments: arguments) : changed
    }

    /// - Parameter confirms: whether lego's question gets a yes.
    private func spawn(_ arguments: [String], _ options: LegoOptions, in directory: String, confirms: Bool = false)
        throws -> Outcome
    {
        let program: [String] = confirms ? ["/bin/sh", "-c", "echo y | lego \"$@\"", "sh"] : ["lego"]
        let isDebugged =
            options.variable("LEGO_DEBUG_ACME_HTTP_CLIENT") != nil || options.variable("LEGO_LOG_LEVEL") == "debug"
        var command = program + arguments
        var options = options
        let sandbox = try user.map { try LegoSandbox(directory, for: $0) }
        if let entry = try sandbox?.enter(command, options) {
            command = entry.command
            options.variables = entry.variables
        }
        let log = try LegoLog(path: directory + "/lego.log", isQuiet: setup.isQuiet, showsDebugLines: isDebugged)
        defer { log.finish() }
        // lego sleeps for as long as the CA asks, and announces that only in its debug log.
        options.variables?["LEGO_DEBUG_ACME_HTTP_CLIENT"] = "true"
        options.variables?["LEGO_LOG_LEVEL"] = "debug"
        options.variables?["LEGO_LOG_FORMAT"] = "text"
        let usualEnd = Deadline(milliseconds: Self.slowSeconds * 1_000)
        var failure: Subprocess.Failure?
        do {
            try Subprocess.run(
                command, environment: options.environment, seconds: Self.timeoutSeconds, outputFile: log.path,
                directory: sandbox?.directory ?? directory
            ) {
                log.poll()
                if usualEnd.isOver { noteSlowness() }
                setup.whileWaiting(usualEnd.isOver)
                return log.refusedWait != nil
            }
        } catch {
            failure = error
        }
        try sandbox?.collect(accountFile: LegoAccounts.accountFile(for: options))
        return Outcome(log: log, failure: failure, accountURL: LegoAccounts.accountURL(for: options, in: directory))
    }

    private func noteSlowness() {
        let party = options.provider == nil ? "the CA" : "the DNS records and the CA"
        if setup.isQuiet { Output.noteOnce("waiting for \(party); that can take some minutes, and at most an hour") }
    }

    /// A renewer may have only its state directory to write to. Before the setup, its group has no folder there.
    private func capture(_ arguments: String...) throws -> (output: String, failure: Subprocess.Failure?) {
        let parent: String? = options.requiresImportedAccount ? Path.parent(of: state) : nil
        // setpriv would hide that lego is missing.
        let isInstalled = !Subprocess.programs(named: "lego", in: options.searchPath).isEmpty
        let prefix = isInstalled ? user?.prefix : nil
        // Even for its help, lego creates a folder in the working directory, and fails if it cannot.
        var variables = options.environment.variables
        variables["LEGO_PATH"] = "/"
        return try Subprocess.capture(environment: options.environment.selecting(from: variables), below: parent) { _ in
            (prefix ?? []) + ["lego"] + arguments
        }
    }

    private func installedVersion() throws -> (major: Int, minor: Int?) {
        let (text, failure) = try capture("--version")
        if let failure, !failure.hasStarted {
            throw CommandFailure(.issuance, "lego \(failure.reason)", remedy: Distribution.current.legoRemedy)
        }
        let name = text.split(whereSeparator: \.isWhitespace).drop { $0 != "version" }.dropFirst().first ?? ""
        guard name.contains("."), let major = Int(name.trimmingPrefix("v").prefix { $0 != "." }), major > 0 else {
            // Debian's build calls its version "dev". Only lego 5 has the command `migrate`.
            let help = try capture("--help").output
            return help.split(whereSeparator: \.isWhitespace).contains("migrate") ? (5, nil) : (4, nil)
        }
        guard major <= 5 else {
            throw CommandFailure(
                .issuance, "lego \(name) is not supported", remedy: "Install lego 4 or 5, or upgrade kmsctl.")
        }
        return (major, name.split(separator: ".").dropFirst().first.flatMap { Int($0) })
    }
}
