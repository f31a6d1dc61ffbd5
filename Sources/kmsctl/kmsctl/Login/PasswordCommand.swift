import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSSupport
import KMSTransport

struct PasswordCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "password", abstract: "Change your password, or reset another user's.",
            discussion: """
                Without --user, changes the password of the logged-in user. The current password is read from \
                --current-password-file or KMSCTL_PASSWORD, and the new one from --password-file; otherwise kmsctl \
                prompts for them.

                With --user, an administrator resets another user's password.

                In both cases, the user's other sessions are terminated.
                """)
    }

    @OptionGroup var options: ConnectionOptions
    @Option(help: ArgumentHelp("Email or ID of another user (administrators only).", valueName: "user"))
    var user: String?
    @Option(help: ArgumentHelp("File with the current password (- for standard input).", valueName: "file"))
    var currentPasswordFile: String?
    @OptionGroup var new: NewPassword

    func validate() throws {
        guard user == nil || currentPasswordFile == nil else {
            throw ValidationError("--current-password-file is for your own password, not for --user.")
        }
        guard currentPasswordFile != "-" || new.passwordFile != "-" else {
            throw ValidationError("Only one of the two passwords can be read from standard input.")
        }
    }

    func run() throws {
        let email = if let user { try reset(user) } else { try change() }
        struct Result: Encodable {
            var user: String
            var changed = true
        }
        try Output.show(Result(user: email), asJSON: options.json) { "The password of \(email) was changed." }
    }

    /// - Returns: whose password it was.
    private func change() throws -> String {
        guard let session = try UserSession.load() else { throw CommandFailure.notLoggedIn("you are not logged in") }
        let client = try AdminClient.connect(to: try options.target(for: .session(session)), options)
        let readings = try present(of: session.user)
        let next = try new.read(for: session.user)
        for current in readings {
            let request = ChangePasswordRequest(currentPassword: current.text, newPassword: next.text)
            do {
                try client.send(.post, "/sys/v1/users/change_password", body: request, doing: "changing the password")
                if next.equals(current) { Output.note("the new password is the same as the old one; choose another") }
                return session.user
            } catch let failure as CommandFailure where failure.code == .unauthenticated {
                continue
            }
        }
        throw CommandFailure(
            .unauthenticated, "the KMS does not accept the current password, or the session has expired",
            remedy: "Check the password, or run `kmsctl login` to start a new session.")
    }

    /// Nearly always one, as at a login.
    private func present(of email: String) throws -> [Secret] {
        if let currentPasswordFile { return try SecretInput.readings(currentPasswordFile, what: "the password") }
        if let password = Environment.value("KMSCTL_PASSWORD") { return [Secret(password)] }
        guard let password = Terminal.askSecret("Present password of \(Output.printable(email)): "), !password.isEmpty
        else {
            throw CommandFailure(
                .input, "no password was given",
                remedy: "Specify --current-password-file FILE, set KMSCTL_PASSWORD, or run this on a terminal.")
        }
        return [password]
    }

    private func reset(_ name: String) throws -> String {
        let client = try AdminClient.connect(options)
        defer { client.close() }
        let found = try client.user(name)
        if case .user(let email, _) = client.identity, email.lowercased() == found.userEmail.lowercased() {
            return try change()
        }
        var request = UserRequest()
        request.userPassword = try new.read(for: found.userEmail).text
        try client.send(
            .patch, "/sys/v1/users/\(AdminClient.escaped(found.userID))", body: request,
            doing: "changing the password of \"\(found.userEmail)\"")
        return found.userEmail
    }
}
