import ArgumentParser
import KMSClient
import KMSSupport
import KMSTransport

struct DoctorCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "doctor", abstract: "Test each step up to a signature, and find the one that fails.",
            discussion: """
                Tests each step with the module's own configuration and code: configuration, DNS, TCP or proxy, TLS and
                the certificate, clock, authentication, list of keys, test signature. It names the step that fails and a
                remedy. It also checks whether OPENSSL_CONF names a file that loads the module by engine or provider, whether
                NGINX can serve other clients during a signature, and whether SELinux lets web servers connect. With
                counters_dir in the configuration it adds up the counters of all processes that use the module. The exit
                code is 0 if no step fails; warnings (!) do not change it.
                Run it as the user, and with the environment, of the program that uses the module.
                """)
    }

    @OptionGroup var options: ConnectionOptions
    @Option(
        name: .customLong("key"),
        help: ArgumentHelp(
            "Sign with this key only; repeat for several. Default: every key that signs.", valueName: "name"))
    var keys: [String] = []
    @Option(
        name: .customLong("nginx-conf"),
        help: ArgumentHelp("NGINX's main configuration file. Default: /etc/nginx/nginx.conf.", valueName: "file"),
        completion: .file())
    var nginxConfiguration: String?
    @Option(
        name: .customLong("key-file"),
        help: ArgumentHelp(
            "Report whether this file is a key reference or a real private key; repeat for several.", valueName: "file"),
        completion: .file())
    var keyFiles: [String] = []

    func run() throws {
        let isUTF8 = Environment.isUTF8
        var diagnosis = Diagnosis(showsProgress: !options.json) { step in
            guard !options.json else { return }
            let name = step.step.rawValue
            let title = name + String(repeating: " ", count: 15 - name.count)
            let symbol = step.state.symbol(isUTF8: isUTF8)
            Output.print("\(symbol) \(title) \(Output.printable(step.detail))")
            if let remedy = step.remedy {
                Output.print(
                    String(repeating: " ", count: symbol.count + title.count + 2) + "-> " + Output.printable(remedy))
            }
        }
        walk(&diagnosis)
        diagnosis.openSSL()
        diagnosis.keyFiles()
        diagnosis.nginx(nginxConfiguration)
        diagnosis.secrets(keyFiles: keyFiles, nginx: nginxConfiguration)
        diagnosis.seLinux()
        if options.json { try Output.json(Result(diagnosis)) }
        if let code = diagnosis.failure { throw ExitCode(code.rawValue) }
        if !options.json { Output.print(diagnosis.summary) }
    }

    private func walk(_ diagnosis: inout Diagnosis) {
        let configuration = diagnosis.run(.configuration) { () throws(Diagnosis.Failure) in try readConfiguration() }
        guard let (configuration, differences) = configuration else {
            for step in Diagnosis.Step.Name.usual.dropFirst() { diagnosis.skip(step, slot: nil, "not tried") }
            return
        }
        for difference in differences {
            diagnosis.warn(
                .configuration, slot: nil, subject: difference.variable, difference.detail, remedy: difference.remedy)
        }
        for slot in configuration.slots {
            let reached = slot.endpoints.compactMap { diagnosis.network($0, slot: slot) }
            guard let connection = reached.first else {
                diagnosis.skipToken([.authentication, .list, .signature], slot.label)
                continue
            }
            diagnosis.token(slot, at: connection, keys: keys)
        }
        if let folder = configuration.log.countersDirectory { diagnosis.counters(folder) }
    }

    /// The module's configuration, with only the slots to test. Options change the first of these; variables change
    /// the default slot.
    private func readConfiguration() throws(Diagnosis.Failure) -> ((Configuration, [Difference]), String) {
        var configuration: Configuration
        do {
            configuration = try Configuration.load(environment: Environment.value)
        } catch {
            throw Diagnosis.Failure(
                code: .input, detail: error.description,
                remedy: "Correct the configuration; kms-pkcs11.conf(5) explains every key.")
        }
        let defaultLabel = configuration.slots[0].label
        configuration.slots = try chosen(configuration.slots)
        let read = configuration.slots[0]
        let isDefault = read.label == defaultLabel
        // These name a Fortanix DSM or kmsd, which must not get the credential of another kind of KMS.
        let variable = { (name: String) in isDefault && read.hasFortanixAPI ? Environment.value(name) : nil }
        var differences: [Difference] = []
        var notes = ["read from \(configuration.source)"]
        do {
            if let address = options.endpoint ?? variable("KMSCTL_ENDPOINT") {
                configuration.slots[0].endpoints = [try EndpointURL(address).text]
                notes.append("endpoint \(configuration.slots[0].endpoints[0]) given to kmsctl")
                if options.endpoint == nil, !read.endpoints.contains(configuration.slots[0].endpoints[0]) {
                    let used = read.endpoints.first.map { "they use \($0)" } ?? "they have no endpoint"
                    differences.append(
                        Difference(
                            variable: "KMSCTL_ENDPOINT", detail: "programs do not use this endpoint: \(used)",
                            missing: read.endpoints.isEmpty ? read.endpointRemedy : nil))
                }
            }
            if let file = options.caFile ?? variable("KMSCTL_CA_FILE") {
                let authorities = try KeyFileInput.authorities(file)
                configuration.slots[0].tls.authorities = authorities
                notes.append("CA \(file) given to kmsctl")
                // The configuration may name others beside it.
                let trusted = String(decoding: read.tls.authorities ?? [], as: UTF8.self)
                if options.caFile == nil, !trusted.contains(String(decoding: authorities, as: UTF8.self)) {
                    differences.append(
                        Difference(
                            variable: "KMSCTL_CA_FILE", detail: "programs trust other certificate authorities",
                            missing: read.endpoints.isEmpty ? "set ca_certs_file in the configuration file" : nil))
                }
            }
            if let file = options.apiKeyFile {
                configuration.slots[0].apiKey = try APIKey.file(file, for: read)
                notes.append("API key \(file) given to kmsctl")
            } else if isDefault, let credential = try OwnProvider.credential() {
                configuration.slots[0].apiKey = credential
                notes.append("API key of CLOUDHSM_PIN")
            }
        } catch let failure as EndpointURL.Failure {
            throw Diagnosis.Failure(code: .input, detail: "the endpoint is wrong: \(failure.reason)")
        } catch let failure as CommandFailure {
            throw Diagnosis.Failure(code: failure.code, detail: failure.message, remedy: failure.remedy)
        } catch {
            throw Diagnosis.Failure(code: .input, detail: "\(error)")
        }
        notes += configuration.warnings.map { "warning: \($0)" }
        if let empty = configuration.slots.first(where: { $0.endpoints.isEmpty }) {
            throw Diagnosis.Failure(
                code: .input, detail: "slot \"\(empty.label)\" has no endpoint, so its token is not present",
                remedy: "To give it one, \(empty.endpointRemedy).")
        }
        return ((configuration, differences), notes.joined(separator: "; "))
    }

    private func chosen(_ slots: [Configuration.Slot]) throws(Diagnosis.Failure) -> [Configuration.Slot] {
        do {
            return try options.namedSlot(of: slots).map { [$0] } ?? slots
        } catch {
            throw Diagnosis.Failure(code: error.code, detail: error.message, remedy: error.remedy)
        }
    }
}

/// A variable of kmsctl that makes the test differ from what programs do.
private struct Difference {
    var variable: String
    var detail: String
    /// What to do if programs have no KMS yet: without the variable there would be nothing to test.
    var missing: String?

    var remedy: String {
        missing.map { "For programs, \($0)." } ?? "Unset \(variable) to test what programs use."
    }
}

private struct Result: Encodable {
    var ok: Bool
    var exit_code: Int32
    var failed_step: Diagnosis.Step.Name?
    var steps: [Diagnosis.Step]

    init(_ diagnosis: Diagnosis) {
        ok = diagnosis.failure == nil
        exit_code = diagnosis.failure?.rawValue ?? 0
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
