// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSFleet
import KMSModel
import KMSSupport

/// The command that gets the verdict as its last argument, and the text of status on its input.
package struct Alarm {
    private let command: [String]
    private let variables: [String: String]
    /// Whether it mails root, because the operator has named no command.
    package let isDefault: Bool

    package static var file: String { "/etc/kms-pkcs11/status.conf" }
    private static var variable: String { "KMSCTL_ALARM" }
    private static var timeoutSeconds: Int { 60 }
    private static var searchPath: String { "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" }

    static var setupAdvice: String {
        "Install a mail server, such as Postfix or msmtp-mta, or set \(variable) in \(file). See \"Alarms\" in status.md."
    }

    private static var lackOfCommand: CommandFailure {
        CommandFailure(.input, "\(file) names no alarm command", remedy: setupAdvice)
    }

    /// Returns nil if the operator has named no command, and this machine cannot send mail.
    init?() throws {
        let options = PrivateFile.exists(Self.file) ? try OptionsFile(path: Self.file) : nil
        // A test in a shell must show what the timer would do.
        variables = ["PATH": Self.searchPath, "HOME": "/root"].merging(options?.variables ?? [:]) { _, own in own }
        guard let options, !options.variables.isEmpty else {
            let scripts = ["/usr/local", "/usr"].map { $0 + "/share/kms-pkcs11/alarms/mail" }
            guard let script = scripts.first(where: PrivateFile.exists),
                !Subprocess.programs(named: "sendmail", in: Self.searchPath).isEmpty
            else { return nil }
            command = [script, "root"]
            isDefault = true
            return
        }
        isDefault = false
        command = options.words(Self.variable)
        guard !command.isEmpty else { throw Self.lackOfCommand }
        guard !options.repeatedNames.contains(Self.variable) else {
            throw CommandFailure(
                .input, "\(Self.file) sets \(Self.variable) more than once",
                remedy: "Keep one line. For several alarms, name a script that sends each.")
        }
    }

    /// Does nothing without a command.
    package static func send(_ findings: [Finding], text: String) throws {
        try deliver { alarm, history in
            guard let alarm else { return }
            let verdict = history.announce(findings, at: Timestamp.now.seconds)
            try alarm.run(verdict, text, &history)
            // Only a message can show that the command works again.
            if history.hasLostMessage { try alarm.runTest(&history) }
        }
    }

    package static func sendTest() throws {
        var isConfigured = false
        try deliver { alarm, history in
            isConfigured = alarm != nil
            try alarm?.runTest(&history)
        }
        guard isConfigured else { throw lackOfCommand }
    }

    /// After a failure, nothing counts as told, and status fails until the command works.
    private static func deliver(_ body: (Alarm?, inout AlarmHistory) throws -> Void) throws {
        guard geteuid() == 0 else {
            throw CommandFailure(.input, "only root can send alarms", remedy: "Run this command as root.")
        }
        var history = AlarmHistory.load()
        defer { history.save() }
        var next = history
        do {
            try body(Alarm(), &next)
            history = next
            history.deliveryFailure = nil
        } catch {
            history.deliveryFailure = CommandFailure(error).message
            history.hasLostMessage = next.hasLostMessage
            throw error
        }
    }

    private func runTest(_ history: inout AlarmHistory) throws {
        try run(.test, "This is a test of the alarm of `kmsctl status` on \(ServerReport.hostName).", &history)
    }

    private func run(_ verdict: AlarmRule.Verdict, _ text: String, _ history: inout AlarmHistory) throws {
        do {
            try Subprocess.run(
                command + [verdict.rawValue], environment: .only(variables), seconds: Self.timeoutSeconds,
                input: MemoryFile(text + "\n"), directory: "/")
            if verdict.isMessage { history.hasLostMessage = false }
        } catch let failure as Subprocess.Failure {
            if verdict.isMessage { history.hasLostMessage = true }
            // The command can have a secret URL.
            let remedy =
                failure.hasStarted
                ? "Fix the error that the command has printed."
                : "\(Self.variable) must begin with the path of an executable file. No shell reads that line."
            let name = isDefault ? "the mail to root" : "the command in \(Self.file)"
            throw CommandFailure(.input, "\(name) \(failure.reason)", remedy: remedy)
        }
    }
}
