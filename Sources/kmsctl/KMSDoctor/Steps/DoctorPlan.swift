// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSNginx
import KMSSupport
import KMSTransport

/// The slots that doctor tests, and how kmsctl's options and variables make them differ from what programs use.
struct DoctorPlan {
    struct Warning {
        var variable: String
        var detail: String
        var remedy: String
    }

    /// In the order of the configuration.
    private(set) var targets: [Target] = []
    private(set) var notes: [String] = []
    private(set) var warnings: [Warning] = []
    let countersDirectory: String?
    let configuration: Configuration

    init(_ options: ConnectionOptions, unitVariables: [String]) throws(CommandFailure) {
        do {
            configuration = try Configuration.load(environment: Environment.value)
        } catch {
            throw CommandFailure(
                .input, error.description,
                remedy: "Correct the configuration; kms-pkcs11.conf(5) explains every setting.")
        }
        countersDirectory = configuration.log.countersDirectory

        notes = ["read from \(configuration.source)"]
        noteUnitVariables(unitVariables)
        do {
            try resolve(options, configuration.slots)
        } catch {
            throw CommandFailure(error)
        }
        usePIN(for: configuration.slots[0])
        notes += configuration.warnings.map { "warning: \($0)" }
        warnings += Environment.unknownSettings.map {
            Warning(
                variable: $0, detail: "\($0) is not a setting",
                remedy: "Check its spelling in kms-pkcs11.conf(5).")
        }
    }

    private mutating func noteUnitVariables(_ names: [String]) {
        guard !names.isEmpty else { return }
        notes.append("\(names.joined(separator: ", ")) from \(NginxUnit.name)")
        // The manual's setup with OPENSSL_CONF also sets that for the shell's commands.
        for name in names where name != "OPENSSL_CONF" {
            warnings.append(
                Warning(
                    variable: name,
                    detail:
                        "only \(NginxUnit.name) sets \(name), so `nginx -t` in a shell and an NGINX update do not get it",
                    remedy:
                        "Keep the setting in \(Configuration.defaultPaths[0]), and remove it from the unit (vendor-clients.md)."
                ))
        }
    }

    /// A first slot without a credential logs in with the PIN of openssl.cnf, as its programs do.
    private mutating func usePIN(for first: Configuration.Slot) {
        guard let target = targets.first, target.slot.label == first.label, case .missing = target.credential,
            target.slot.endpoints.allSatisfy(first.endpoints.contains), let pin = OpenSSLLoader.configuredPIN
        else { return }
        do throws(CredentialError) {
            targets[0].credential = .app(
                try CredentialSource.resolve(pin.text, for: target.slot.endpoints, environment: Environment.value))
            notes.append("API key from the PIN in \(pin.path)")
        } catch {
            targets[0].credential = .missing(
                CommandFailure(
                    .unauthenticated, "the PIN in \(pin.path) is unusable: \(error.description)",
                    remedy: "Correct the PIN, or run doctor as the user that starts the program."))
        }
    }

    /// The options apply to the slot that they select. Without --slot, the other slots are tested as configured.
    private mutating func resolve(_ options: ConnectionOptions, _ slots: [Configuration.Slot]) throws {
        var resolver = try TargetResolver(options, for: .diagnosis)
        let selected = try resolver.resolve()
        for slot in slots {
            if slot.label == selected.slot.label {
                targets.append(selected)
                compare(selected, with: slot, options)
            } else if options.slot == nil {
                var plain = options
                (plain.slot, plain.endpoint, plain.caFile, plain.apiKeyFile) = (slot.label, nil, nil, nil)
                targets.append(try plain.target(for: .diagnosis))
            }
        }
        guard let ignored = resolver.ignoredEndpoint, !slots.contains(where: { $0.endpoints.contains(ignored) }) else {
            return
        }
        warnings.append(
            Warning(
                variable: "KMSCTL_ENDPOINT",
                detail: "\(ignored) is not tested, because programs do not use it: they use \(selected.endpoint)",
                remedy: "To test it, specify its credential with --api-key-file."))
    }

    private mutating func compare(_ target: Target, with configured: Configuration.Slot, _ options: ConnectionOptions) {
        /// Without the variable there would be nothing to test, if programs have no KMS yet.
        func warning(_ variable: String, _ detail: String, setUp: String) -> Warning {
            Warning(
                variable: variable, detail: detail,
                remedy: configured.endpoints.isEmpty
                    ? "For programs, \(setUp)." : "Unset \(variable) to test what programs use.")
        }
        if target.primaryEndpoint == nil { notes.append("endpoint \(target.endpoint) given to kmsctl") }
        if options.endpoint == nil, !configured.endpoints.contains(target.endpoint.text) {
            let used = configured.endpoints.first.map { "they use \($0)" } ?? "they have no endpoint"
            warnings.append(
                warning(
                    "KMSCTL_ENDPOINT", "programs do not use this endpoint: \(used)", setUp: configured.endpointRemedy))
        }
        if let file = target.caFile {
            notes.append("CA \(file) given to kmsctl")
            // The configuration may name other CAs beside it.
            let trusted = String(decoding: configured.tls.authorities ?? [], as: UTF8.self)
            let given = String(decoding: target.slot.tls.authorities ?? [], as: UTF8.self)
            if options.caFile == nil, !trusted.contains(given) {
                warnings.append(
                    warning(
                        "KMSCTL_CA_FILE", "programs trust different CAs",
                        setUp: "set ca_certs_file in the configuration file"))
            }
        }
        if let file = options.apiKeyFile {
            notes.append("API key \(file) given to kmsctl")
        } else if let used = target.slot.apiKey, configured.apiKey?.equals(used) != true {
            notes.append("API key from CLOUDHSM_PIN")
        }
    }
}
