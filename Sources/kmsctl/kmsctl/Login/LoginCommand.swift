import ArgumentParser
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSClient
import KMSSupport
import KMSTransport

struct LoginCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "login", abstract: "Log in as a user. Later commands run as this user.",
            discussion: """
                For example:

                  kmsctl login --user admin@localhost --endpoint https://kms.example.com:8443 \\
                    --ca-file /var/lib/kmsd/data/ca.pem

                Use the name by which your web servers reach the KMS. If you have no KMS yet, first run this as root. It \
                prints the password:

                  kmsd init --host kms.example.com
                  systemctl enable --now kmsd

                kmsctl prompts for the password and a second factor, unless an option, KMSCTL_PASSWORD or KMSCTL_CODE has \
                them. It saves the session in ~/.config/kmsctl/session.json. OpenBao and Vault need no login: see \
                `kmsctl help environment`.
                """)
    }

    @Option(
        name: .customLong("user"),
        help: ArgumentHelp("The user's email address. Default: that of the last login to this KMS.", valueName: "email")
    )
    var givenUser: String?

    @Option(help: ArgumentHelp("File with the password (- for standard input).", valueName: "file"))
    var passwordFile: String?

    @Option(help: "Name or ID of the account, if the user has several.")
    var account: String?

    @OptionGroup var secondFactor: SecondFactorOptions
    @OptionGroup var options: ConnectionOptions

    func validate() throws {
        guard passwordFile != "-" || secondFactor.codeFile != "-" else {
            throw ValidationError("Only one of the password and the code can be read from standard input.")
        }
        // In Basic authentication the first colon ends the name.
        if let givenUser, givenUser.isEmpty || givenUser.contains(":") {
            throw ValidationError("--user must be an email address.")
        }
    }

    private func user(at target: Target) throws -> String {
        if let givenUser { return givenUser }
        guard let last = try UserSession.load(), target.slot.endpoints.contains(last.endpoint) else {
            throw ValidationError("Specify --user: there is no earlier login to this KMS.")
        }
        return last.user
    }

    func run() throws {
        // A login that cannot be kept would be a token that nobody ends.
        let path = try UserSession.path()
        if PrivateFile.exists(path) { try PrivateFile.checkPlace(path) }
        if givenUser == nil, !PrivateFile.exists(path) { throw ValidationError("Specify --user.") }
        let target = try options.target(for: .login)
        let user = try user(at: target)
        let client = try AdminClient(target, options: options)
        let answer = try authenticate(user, client)
        guard !answer.needsSecondFactor else {
            try? client.send(.post, "/sys/v1/session/terminate", doing: "ending the session")
            throw CommandFailure(
                .unauthenticated,
                "\(user) has two-factor authentication, which kmsctl does not support with Fortanix DSM",
                remedy:
                    "Use the API key of an administrative app: --api-key-file FILE. Only `kmsctl renewer setup` and `renewer remove` need a user who has just a password."
            )
        }
        let account = try selectAccount(client)
        let saved = UserSession(
            endpoint: client.node, caFile: target.caFile, user: user, userID: answer.entityID,
            acctID: account, accessToken: answer.accessToken)
        try saved.save()
        if Environment.value("FORTANIX_API_KEY") != nil, !options.json {
            Output.note("warning: FORTANIX_API_KEY takes precedence over this login, so unset that variable")
        }
        struct Result: Encodable {
            var endpoint: String
            var user: String
            var acct_id: String
            var expires_in: Int
            var session_file: String
        }
        try Output.show(
            Result(
                endpoint: saved.endpoint, user: user, acct_id: account, expires_in: answer.expiresIn,
                session_file: path),
            asJSON: options.json
        ) { "Logged in at \(saved.endpoint) as \(user). The session is in \(path)." }
    }

    private func authenticate(_ user: String, _ client: AdminClient) throws -> AuthResponse {
        for password in try passwords(of: user) {
            var plain = Array("\(user):".utf8) + Array(password.text.utf8)
            defer { plain.withUnsafeMutableBytes { Secret.wipe($0) } }
            do {
                return try secondFactor.authenticate(client, basic: Secret(Data(plain).base64EncodedString()))
            } catch let failure as CommandFailure where failure.code == .unauthenticated {
                if failure.cause == .refusal(.wrongCode) {
                    throw CommandFailure(.unauthenticated, failure.message)
                }
            }
        }
        throw CommandFailure(
            .unauthenticated, "the KMS does not accept this user and password", remedy: "Check both and try again.")
    }

    /// Nearly always one: a file may have been taken for something else when the password was set.
    private func passwords(of user: String) throws -> [Secret] {
        if let passwordFile { return try SecretInput.readings(passwordFile, what: "the password") }
        if let password = Environment.value("KMSCTL_PASSWORD") { return [Secret(password)] }
        guard let password = Terminal.askSecret("Password of \(Output.printable(user)): "), !password.isEmpty else {
            throw CommandFailure(
                .input, "no password was given",
                remedy: "Specify --password-file FILE, set KMSCTL_PASSWORD, or run this on a terminal.")
        }
        return [password]
    }

    /// A user's session serves one account; it must be selected even when there is only one.
    private func selectAccount(_ client: AdminClient) throws -> String {
        let flags = try client.get("/sys/v1/users/accounts", doing: "listing the accounts", as: [String: [String]].self)
        let ids = flags.keys.sorted()
        let id: String
        if let account {
            id = try ids.first { $0 == account } ?? named(account, among: ids, client)
        } else if ids.count == 1 {
            id = ids[0]
        } else {
            throw CommandFailure(
                .input, ids.isEmpty ? "the user has no account" : "the user has \(ids.count) accounts",
                remedy: ids.isEmpty ? nil : "Specify one with --account: \(ids.joined(separator: ", ")).")
        }
        try client.send(
            .post, "/sys/v1/session/select_account", body: SelectAccountRequest(acctID: id),
            doing: "selecting the account")
        return id
    }

    private func named(_ name: String, among ids: [String], _ client: AdminClient) throws -> String {
        // Before an account is selected only single ones can be read.
        for id in ids {
            let account = try client.get("/sys/v1/accounts/\(id)", doing: "reading an account", as: Account.self)
            if account.name == name { return account.acctID }
        }
        throw CommandFailure(.notFound, "the user has no account \"\(name)\"")
    }
}

struct LogoutCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "logout", abstract: "Log out and delete the session file.")
    }

    @OptionGroup var options: ConnectionOptions

    private struct Result: Encodable {
        var endpoint: String?
        var user: String?
        var ended: Bool
        /// A file that was no login and is removed.
        var removed: String?
    }

    func run() throws {
        let session: UserSession?
        do {
            session = try UserSession.load()
        } catch {
            return try removeUnusable(error)
        }
        guard let session else { throw CommandFailure(.unauthenticated, "you are not logged in") }
        let ended = end(session)
        // The file goes in any case: a session that cannot be ended now ends by itself.
        try UserSession.remove()
        try Output.show(
            Result(endpoint: session.endpoint, user: session.user, ended: ended), asJSON: options.json
        ) { "Logged out from \(session.endpoint)." }
    }

    /// - Returns: whether the KMS no longer knows the session.
    private func end(_ session: UserSession) -> Bool {
        var options = options
        options.endpoint = session.endpoint
        do {
            try AdminClient.connect(to: try options.target(for: .session(session)), options)
                .send(.post, "/sys/v1/session/terminate", doing: "ending the session")
            return true
        } catch let failure as CommandFailure where failure.code == .unauthenticated {
            return true
        } catch {
            let reason = (error as? CommandFailure)?.message ?? "\(error)"
            Output.note("the session could not be terminated, and stays valid until it expires: \(reason)")
            return false
        }
    }

    private func removeUnusable(_ failure: CommandFailure) throws {
        let path = try UserSession.path()
        guard try UserSession.remove() else { throw failure }
        Output.note("\(failure.message); any session in it stays valid until it expires")
        try Output.show(Result(ended: false, removed: path), asJSON: options.json) { "Removed \(path)." }
    }
}
