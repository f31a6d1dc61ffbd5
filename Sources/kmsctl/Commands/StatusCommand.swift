// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSFleet
import KMSSites

struct StatusCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "status", abstract: "Check the sites now, after the next restart, and at the next renewal.",
            discussion: """
                Run it as root on a web server or a renewer, or anywhere after `kmsctl login`. It also checks the second KMS \
                and the backup. It fails if someone must act. For example:

                  kmsctl status

                For each certificate's expiry, see `kmsctl site list`, or `kmsctl nginx status` on a web server.
                """)
    }

    @OptionGroup var nginx: NginxOption
    @OptionGroup var directory: RenewerStateOption
    @Flag(name: .shortAndLong, help: "Print nothing unless someone must act, as for cron.")
    var quiet: Bool = false
    @OptionGroup var options: ConnectionOptions

    private struct Answer: Encodable {
        let question: Finding.Question
        let level: Finding.Level
        let findings: [Finding]

        init(to question: Finding.Question, from all: [Finding]) {
            var own = all.filter { $0.question == question }
            if own.isEmpty { own = [Finding(question, .unknown, "this machine sees nothing to check")] }
            self.question = question
            findings = Finding.Level.allCases.reversed().flatMap { level in own.filter { $0.level == level } }
            level = findings.first?.level ?? .unknown
        }

        var lines: [String] {
            let hasProblem = level == .failure || level == .warning
            let shown = findings.filter { !hasProblem || $0.level != .ok }
            return shown.flatMap { finding in
                let line = column(question.rawValue) + column(finding.level.rawValue) + finding.text
                guard let remedy = finding.remedy else { return [line] }
                return [line, column("") + column("") + "-> " + remedy]
            }
        }

        private func column(_ text: String) -> String { text + String(repeating: " ", count: 10 - text.count) }
    }

    private struct Report: Encodable {
        let roles: [MachineHealth.Role]
        let answers: [Answer]
        let needs_attention: Bool

        var text: String {
            let heading = "This machine: " + roles.map(\.rawValue).joined(separator: ", ")
            return ([heading] + answers.flatMap(\.lines)).map { Output.printable($0) }.joined(separator: "\n")
        }
    }

    func validate() throws {
        guard options.slot == nil else { throw ValidationError("status covers all slots, so omit --slot.") }
    }

    func run() throws {
        let health = try MachineHealth(nginxConfiguration: nginx.nginxConf, state: directory.state, options)
        let answers = Finding.Question.allCases.map { Answer(to: $0, from: health.findings) }
        let report = Report(
            roles: health.roles, answers: answers, needs_attention: answers.contains { $0.level == .failure })
        if !quiet || report.needs_attention { try Output.show(report, asJSON: options.json) { report.text } }
        if report.needs_attention { throw ExitCode(CommandFailure.Code.data.exit.command.status) }
    }
}
