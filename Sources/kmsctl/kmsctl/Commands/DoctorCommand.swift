import ArgumentParser
import CommandSupport
import Glibc
import KMSAdmin
import KMSDoctor
import KMSFleet
import KMSSupport

struct DoctorCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "doctor", abstract: "Diagnose the setup, from the configuration to a test signature.",
            discussion: """
                Run it with the user and environment of the program that uses the module. For example:

                  kmsctl doctor

                It tests configuration, network, TLS, login and a signature, and then OpenSSL, NGINX and renewal. Each problem \
                has a remedy. Warnings do not change the exit code.
                """)
    }

    @Option(
        name: .customLong("key"),
        help: ArgumentHelp(
            "Test only this key. Can be repeated. Default: all signing keys.", valueName: "name"))
    var keys: [String] = []
    @Option(
        name: .customLong("nginx-conf"),
        help: ArgumentHelp("NGINX's main configuration file. Default: /etc/nginx/nginx.conf.", valueName: "file"),
        completion: .file())
    var nginxConfiguration: String?
    @Option(
        name: .customLong("key-file"),
        help: ArgumentHelp(
            "Report whether this file is a key reference or a real private key. Can be repeated.", valueName: "file"),
        completion: .file())
    var keyFiles: [String] = []

    @Flag(help: "Also test each mechanism, TLS, a second login, paging and refusals. This changes nothing in the KMS.")
    var full: Bool = false
    @Option(help: ArgumentHelp("With --full: create, change and delete keys with this new name.", valueName: "name"))
    var scratch: String?

    @Option(help: ArgumentHelp("With --scratch: the group of those keys, in kmsd or DSM.", valueName: "name"))
    var group: String?
    @Option(
        help: ArgumentHelp("With --full: write a report without secrets or names to this new file.", valueName: "file"),
        completion: .file())
    var report: String?
    @OptionGroup var options: ConnectionOptions

    func validate() throws {
        guard full || (scratch == nil && report == nil) else {
            throw ValidationError("--scratch and --report need --full.")
        }
        guard group == nil || scratch != nil else { throw ValidationError("--group needs --scratch.") }
        guard let report else { return }
        guard !Path.isTaken(report) else {
            throw ValidationError("--report: \(report) already exists; choose a new name.")
        }
        guard !report.isEmpty, access(Path.parent(of: report), W_OK) == 0 else {
            throw ValidationError("--report: its directory is missing or not writable.")
        }
    }

    func run() throws {
        let isUTF8 = Environment.isUTF8
        var shownRemedies: Set<String> = []
        var diagnosis = Diagnosis(showsProgress: !options.json) { step in
            guard !options.json else { return }
            let name = step.step.rawValue
            let title = name + String(repeating: " ", count: max(1, 15 - name.count))
            let symbol = step.state.symbol(isUTF8: isUTF8)
            let detail = step.node.map { "\($0): \(step.detail)" } ?? step.detail
            Output.print("\(symbol) \(title) \(Output.printable(detail))")
            if let remedy = Output.advice(step.remedy, after: step.detail), !remedy.isEmpty,
                shownRemedies.insert(remedy).inserted
            {
                Output.print(
                    String(repeating: " ", count: symbol.count + title.count + 2) + "-> " + Output.printable(remedy))
            }
        }
        diagnosis.examine(
            options, keys: keys, keyFiles: keyFiles, nginxConfiguration: nginxConfiguration, hasScratch: scratch != nil)
        if full { diagnosis.examineFully(options, keys: keys) }
        if let scratch { diagnosis.examineScratch(scratch, group: group, options) }
        if let report {
            try PrivateFile.write(Array((Output.compact(FullReport(diagnosis)) + "\n").utf8), to: report, mode: 0o644)
        }
        try Output.show(Result(diagnosis), asJSON: options.json) { diagnosis.summary }
        if let code = diagnosis.failure { throw ExitCode(code.exit.command.status) }
    }
}

private struct Result: Encodable {
    var ok: Bool
    var exit_code: Int32
    var failed_step: Diagnosis.Step.Name?
    var steps: [Diagnosis.Step]

    init(_ diagnosis: Diagnosis) {
        ok = diagnosis.failure == nil
        exit_code = diagnosis.failure?.exit.command.status ?? 0
        failed_step = diagnosis.failedStep
        steps = diagnosis.steps
    }
}

extension Diagnosis.Step.State {
    fileprivate func symbol(isUTF8: Bool) -> String {
        switch self {
        case .ok: isUTF8 ? "✓" : "ok  "
        case .warning: isUTF8 ? "!" : "warn"
        case .failed: isUTF8 ? "✗" : "FAIL"
        case .skipped: isUTF8 ? "·" : "skip"
        }
    }
}
