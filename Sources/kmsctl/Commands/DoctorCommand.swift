import ArgumentParser
import CommandSupport

struct DoctorCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "doctor", abstract: "Diagnose the setup, from the configuration to a test signature.",
            discussion: """
                Tests each step with the module's own configuration and code: configuration, DNS, TCP or proxy, TLS, \
                clock, authentication, key listing and a test signature. It reports which step fails and how to fix \
                it. With several endpoints, it tests each node and reports the differences.

                It also checks that:
                  - the file in OPENSSL_CONF loads the module through an engine or provider
                  - NGINX can load its key references, and the KMS has their keys
                  - NGINX can serve other clients while it waits for a signature
                  - NGINX's configuration uses no real private keys
                  - no credential is world-readable
                  - SELinux allows web servers to connect

                If counters_dir is set, it sums the counters of all processes that use the module.

                Run it with the same user and environment as the application that uses the module. The exit code is 0 \
                if no step fails, even if there are warnings.
                """)
    }

    @OptionGroup var options: ConnectionOptions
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

    func run() throws {
        let isUTF8 = Environment.isUTF8
        var diagnosis = Diagnosis(showsProgress: !options.json) { step in
            guard !options.json else { return }
            let name = step.step.rawValue
            let title = name + String(repeating: " ", count: max(1, 15 - name.count))
            let symbol = step.state.symbol(isUTF8: isUTF8)
            let detail = step.node.map { "\($0): \(step.detail)" } ?? step.detail
            Output.print("\(symbol) \(title) \(Output.printable(detail))")
            if let remedy = step.remedy {
                Output.print(
                    String(repeating: " ", count: symbol.count + title.count + 2) + "-> " + Output.printable(remedy))
            }
        }
        let nginx = Swift.Result { () throws(NginxConfiguration.Failure) in
            try NginxSetup(path: nginxConfiguration, options: options)
        }
        let setup = try? nginx.get()
        diagnosis.references = ReferenceFile.all(keyFiles: keyFiles, nginx: setup)
        walk(&diagnosis, nginx: setup)
        diagnosis.openSSL(isOptional: setup?.keys.contains { $0.kind.isOwnFile } ?? false)
        diagnosis.keyFiles()
        diagnosis.referenceAlgorithms()
        switch nginx {
        case .success(let setup): diagnosis.nginx(setup)
        case .failure(let error): diagnosis.unreadableNginx(error, isRequested: nginxConfiguration != nil)
        }
        diagnosis.secrets(keyFiles: keyFiles, nginx: nginxConfiguration)
        diagnosis.seLinux()
        if options.json { try Output.json(Result(diagnosis)) }
        if let code = diagnosis.failure { throw ExitCode(code.exit.command.status) }
        if !options.json { Output.print(diagnosis.summary) }
    }

    private func walk(_ diagnosis: inout Diagnosis, nginx: NginxSetup?) {
        let plan = diagnosis.run(.configuration) { () throws(CommandFailure) in
            let plan = try DoctorPlan(options)
            return (plan, plan.notes.joined(separator: "; "))
        }
        guard let plan else {
            for step in Diagnosis.Step.Name.usual.dropFirst() { diagnosis.skip(step, slot: nil, "not tried") }
            return
        }
        for warning in plan.warnings {
            diagnosis.warn(.configuration, slot: nil, subject: warning.variable, warning.detail, remedy: warning.remedy)
        }
        for target in plan.targets {
            if plan.targets.count > 1, !options.json {
                Output.print("Slot \"\(Output.printable(target.slot.label))\":")
            }
            diagnosis.nodes(of: target, keys: keys)
        }
        if let folder = plan.countersDirectory { diagnosis.counters(folder, nginx: nginx) }
        if let nginx { diagnosis.nginxRestart(nginx, settingsFile: plan.source, digest: plan.digest) }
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
