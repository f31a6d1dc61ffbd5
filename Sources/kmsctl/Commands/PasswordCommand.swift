import ArgumentParser
import FortanixAPI
import KMSSupport

struct PasswordCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "password", abstract: "Change your password, or give another user a new one.",
            discussion: """
                Without --user it changes the password of the user who is logged in. The present password comes from \
                --current-password-file, KMSCTL_PASSWORD or the terminal, the new one from --password-file or the terminal.

                With --user an administrator gives a new password to a user who has lost theirs.

                The user's other sessions end.
                """)
    }

    @OptionGroup var options: ConnectionOptions
    @Option(help: ArgumentHelp("Email or id of another user, for administrators.", valueName: "user"))
    var user: String?
    @Option(help: ArgumentHelp("File that holds the present password (- is standard input).", valueName: "file"))
    var currentPasswordFile: String?
    @OptionGroup var new: NewPassword

    func validate() throws {
        guard user == nil || currentPasswordFile == nil else {
            throw ValidationError("--current-password-file is for your own password, not for --user.")
        }
        guard currentPasswordFile != "-" || new.passwordFile != "-" else {
            throw ValidationError("Standard input can be only one of the two passwords.")
        }
    }

    func run() throws {
        let email = if let user { try reset(user) } else { try change() }
        struct Result: Encodable {
            var user: String
            var changed = true
        }
        try Output.show(Result(user: email), asJSON: options.json) { "The password of \(email) is changed." }
    }

    /// - Returns: whose password it was.
    private func change() throws -> String {
        guard let session = try UserSession.load() else { throw CommandFailure.notLoggedIn("nobody is logged in") }
        let client = try AdminClient.connect(to: try options.target(for: .session(session)), options)
        let readings = try present(of: session.user)
        let next = try new.read(for: session.user)
        for current in readings {
            let request = ChangePasswordRequest(currentPassword: current.text, newPassword: next.text)
            do {
                try client.send(.post, "/sys/v1/users/change_password", body: request, doing: "changing the password")
                return session.user
            } catch let failure as CommandFailure where failure.code == .unauthenticated {
                continue
            }
        }
        throw CommandFailure(
            .unauthenticated, "the KMS does not accept the present password, or the login has ended",
            remedy: "Check the password; `kmsctl login` begins a new session.")
    }

    /// Nearly always one, as at a login.
    private func present(of email: String) throws -> [Secret] {
        if let currentPasswordFile { return try SecretInput.readings(currentPasswordFile, what: "the password") }
        if let password = Environment.value("KMSCTL_PASSWORD") { return [Secret(password)] }
        guard let password = Terminal.askSecret("Present password of \(Output.printable(email)): "), !password.isEmpty
        else {
            throw CommandFailure(
                .input, "no password was given",
                remedy: "Give --current-password-file FILE, set KMSCTL_PASSWORD, or run this on a terminal.")
        }
        return [password]
    }

    private func reset(_ name: String) throws -> String {
        let client = try AdminClient.connect(options)
        defer { client.close() }
        let found = try client.user(name)
        var request = UserRequest()
        request.userPassword = try new.read(for: found.userEmail).text
        try client.send(
            .patch, "/sys/v1/users/\(AdminClient.escaped(found.userID))", body: request,
            doing: "changing the password of \"\(found.userEmail)\"")
        return found.userEmail
    }
}
