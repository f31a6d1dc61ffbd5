import ArgumentParser
import KMSMaintenance
import KMSStore

struct ResetPassword: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            abstract: "Reset a user's password without logging in. The server must be stopped.")
    }

    @OptionGroup var options: ResetOptions

    @Option(
        help: """
            File containing the new password, or - for standard input. Default: KMSD_NEW_PASSWORD if set, otherwise a password is generated \
            and printed.
            """)
    var passwordFile: String?

    func run() throws {
        let result = try options.reset()
            .setPassword(try NewSecret.password(file: passwordFile, variable: "KMSD_NEW_PASSWORD"))
        Output.line("user:           \(result.email)")
        if let password = result.generatedPassword { Output.line("password:       \(password.text)") }
        if result.hadTOTP { Output.complain("the user also has a second factor; if it is lost, run kmsd reset-totp") }
        if !result.canLogIn { Output.complain("the user is disabled; an administrator has to enable the login") }
    }
}
