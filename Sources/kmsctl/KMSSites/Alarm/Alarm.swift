// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSFleet
import KMSModel
import KMSSupport

/// The operator's command, which gets the verdict as its last argument and the text of status on its input.
package struct Alarm {
    private let command: [String]
    private let variables: [String: String]

    static var file: String { "/etc/kms-pkcs11/status.conf" }
    private static var variable: String { "KMSCTL_ALARM" }
    private static var timeoutSeconds: Int { 60 }

    /// The shell command that sets up mail.
    static var example: String {
        let script = "/share/kms-pkcs11/alarms/mail"
        let prefix = PrivateFile.exists("/usr/local" + script) ? "/usr/local" : "/usr"
        return "echo '\(variable)=\(prefix + script) ADDRESS' >\(file)"
    }

    private static var lackOfCommand: CommandFailure {
        CommandFailure(
            .input, "\(file) names no alarm command", remedy: "For mail, run `\(example)`. See \"Alarms\" in status.md."
        )
    }

    /// Returns nil if the file is missing, or has only comments.
    init?() throws {
        guard PrivateFile.exists(Self.file) else { return nil }
        let options = try OptionsFile(path: Self.file)
        guard !options.variables.isEmpty else { return nil }
        command = options.words(Self.variable)
        guard !command.isEmpty else { throw Self.lackOfCommand }
        guard !options.repeatedNames.contains(Self.variable) else {
            throw CommandFailure(
                .input, "\(Self.file) sets \(Self.variable) more than once",
                remedy: "Keep one line. For several alarms, name a script that sends each.")
        }
        // A test in a shell must show what the timer would do.
        let defaults = ["PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root"]
        variables = defaults.merging(options.variables) { _, own in own }
    }

    /// Does nothing unless the operator has named a command.
    package static func send(_ findings: [Finding], text: String) throws {
        try deliver { alarm, history in
            guard let alarm else { return }
            let verdict = history.rule.announce(findings, at: Timestamp.now.seconds)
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
            throw CommandFailure(.input, "the command in \(Self.file) \(failure.reason)", remedy: remedy)
        }
    }
}
