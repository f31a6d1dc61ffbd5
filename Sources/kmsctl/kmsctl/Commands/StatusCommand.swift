// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSFleet
import KMSHealth
import KMSSites

struct StatusCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "status", abstract: "Check the sites now, after the next restart, and at the next renewal.",
            discussion: """
                Run it as root on a web server or a renewer, or anywhere after `kmsctl login`. It also checks the second KMS \
                and the backup. It cannot see DNS or a firewall from outside. It fails if someone must act. For example:

                  kmsctl status

                For each certificate's expiry, see `kmsctl site list`, or `kmsctl nginx status` on a web server.
                """)
    }

    @OptionGroup var nginx: NginxOption
    @OptionGroup var directory: RenewerStateOption
    @Flag(name: .shortAndLong, help: "Print nothing unless someone must act, as for cron.")
    var quiet: Bool = false
    @Flag(help: "Also mail root, or run the command in /etc/kms-pkcs11/status.conf, as kms-status.timer does.")
    var alarm: Bool = false
    @Flag(help: "Only send a test alarm.")
    var testAlarm: Bool = false
    @OptionGroup var options: ConnectionOptions

    private struct Answer: Encodable {
        let question: Finding.Question
        let level: Finding.Level
        let findings: [Finding]

        init(to question: Finding.Question, from all: [Finding]) {
            var own = all.filter { $0.question == question }
            if own.isEmpty { own = [.unknown(question, "this machine sees nothing to check")] }
            self.question = question
            findings = own.worstFirst
            level = findings.first?.level ?? .unknown
        }

        var lines: [String] {
            let hasProblem = level == .failure || level == .warning
            let shown = findings.filter { !hasProblem || $0.level != .ok }
            return shown.flatMap { finding in
                let line = column(question.rawValue) + column(finding.level.rawValue) + finding.text
                guard let remedy = Output.advice(finding.remedy, after: finding.detail) else { return [line] }
                return [line, column("") + column("") + "-> " + remedy]
            }
        }

        private func column(_ text: String) -> String { text + String(repeating: " ", count: 10 - text.count) }
    }

    private struct Report: Encodable {
        let summary: String
        let roles: [MachineHealth.Role]
        let answers: [Answer]
        let needs_attention: Bool
        let weaker_keys: [WeakerKey]

        var text: String {
            let heading = "This machine: " + roles.map(\.rawValue).joined(separator: ", ")
            let lines = [summary, heading] + answers.flatMap(\.lines) + WeakerKey.lines(weaker_keys)
            return lines.map { Output.printable($0) }.joined(separator: "\n")
        }
    }

    func validate() throws {
        if alarm, testAlarm { throw ValidationError("Specify either --alarm or --test-alarm.") }
    }

    func run() throws {
        guard !testAlarm else { return try sendTest() }
        let health = try examine()
        let hasAccessFinding: Bool = health.findings.contains { $0.question == .access }
        let questions: [Finding.Question] = Finding.Question.allCases.filter { $0 != .access || hasAccessFinding }
        let answers = questions.map { Answer(to: $0, from: health.findings) }
        let report = Report(
            summary: health.findings.headline, roles: health.roles, answers: answers,
            needs_attention: answers.contains { $0.level == .failure }, weaker_keys: health.weakerKeys)
        if !quiet || report.needs_attention { try Output.show(report, asJSON: options.json) { report.text } }
        if alarm { try Alarm.send(health.findings, text: report.text) }
        if report.needs_attention { throw ExitCode(CommandFailure.Code.data.exit.command.status) }
    }

    private func examine() throws -> MachineHealth {
        do {
            return try MachineHealth(nginxConfiguration: nginx.nginxConf, state: directory.state, options)
        } catch {
            let failure = Finding(.statusFailed, "`kmsctl status` could not check anything.")
            let lines = [[failure].headline, Output.printable(CommandFailure(error).sentence)]
            if alarm {
                try Alarm.send([failure, .pending(.serving, failure.detail)], text: lines.joined(separator: "\n"))
            }
            throw error
        }
    }

    private func sendTest() throws {
        try Alarm.sendTest()
        if !StatusTimer.isRunning {
            Output.note(
                "warning: \(StatusTimer.name) is not running. Run `systemctl enable --now \(StatusTimer.name)`, unless cron runs `kmsctl status --alarm`"
            )
        }
        try Output.show(["sent": true], asJSON: options.json) {
            "The alarm command has succeeded. Check that the test alarm arrives."
        }
    }
}
