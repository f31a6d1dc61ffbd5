import ArgumentParser
import KMSMaintenance
import KMSStore

struct ResetPassword: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            abstract: "Give a user a new password when no administrator can. The server must be stopped.")
    }

    @Option(help: "Directory made by kmsd init.")
    var data: String

    @OptionGroup var masterKey: MasterKeyOptions

    @Option(help: "E-mail address of the user. Default: the administrator, if there is only one.")
    var user: String?

    @Option(help: "File with the new password; else KMSD_NEW_PASSWORD; else one is made and printed.")
    var passwordFile: String?

    func run() throws {
        var reset = PasswordReset(in: DataDirectory(data), masterKey: masterKey.source())
        reset.user = user
        reset.password = try NewSecret.password(file: passwordFile, variable: "KMSD_NEW_PASSWORD")
        let result = try reset.run()
        Output.line("user:           \(result.email)")
        if let password = result.generatedPassword { Output.line("password:       \(password.text)") }
        if !result.canLogIn { Output.complain("the user is disabled; an administrator has to enable the login") }
    }
}
