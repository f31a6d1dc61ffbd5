// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// What the operator does so that a program uses its service's files.
package struct ServiceSteps: Encodable {
    package let program: String
    package let site: String
    /// Nil for a client.
    package let address: String?
    let addresses: [String]
    let certificate_file: String
    let key_file: String
    package let variables: [String]
    /// How to make the credential that the program needs.
    let credential: [String]
    package private(set) var configuration: [ConfigurationEdit] = []
    private(set) var warnings: [String] = []
    package let commands: [String]
    package let pending: Bool

    /// - Parameter files: the program's main configuration files, if they are not the usual ones.
    package init(_ service: Service, chain: CertificateChain, files: [String]? = nil) {
        let state = (try? ProgramState.load(service.program, beside: service.root)) ?? ProgramState()
        program = service.program
        site = service.host
        pending = service.isPending
        address = service.probe?.address.text
        addresses = service.addresses
        certificate_file = service.certificatePath
        key_file = service.keyPath
        variables = service.variables
        credential = Self.credentialAdvice(for: service, state)
        commands =
            service.isClient
            ? []
            : [service.unit.map { "systemctl restart \($0.shellWord)" }, "kmsctl nginx sync" + service.option]
                .compactMap(\.self)
        // With these lines, a program without a credential would not start.
        guard !state.lacksCredential else { return }
        guard !service.isClient else {
            let paths = ["certificate: \(certificate_file)", "key: \(key_file)"]
            configuration = [ConfigurationEdit(.add, "its options", paths)]
            if service.dropIn == nil { configuration.append(ConfigurationEdit(.add, "its environment", variables)) }
            if let unit = service.unit { warnings = ["If \(unit) is running, restart it after that change."] }
            return
        }
        let named =
            files.map { NamedFiles(roots: $0, services: service.root) }
            ?? NamedFiles(of: service, among: Listener.all())
        let plan = EditPlan(
            service, chain, named, hasOtherSites: !state.sites.isSubset(of: [service.stem]),
            acceptsRSAKeyExchange: chain.isRSA
                && service.listeners.contains { Self.acceptsRSAKeyExchange(at: $0.probe) })
        configuration = service.known?.edits(plan) ?? plan.unknownProgram
        if service.dropIn == nil, service.known?.keepsVariables != false {
            configuration.append(ConfigurationEdit(.add, "its environment", variables))
        }
        warnings = (plan.certificates.map(\.path) + plan.folderEntries).map { $0 + ".ocsp" }.filter(PrivateFile.exists)
            .unique.map {
                "Warning: \(program) then staples \($0) no more, because that response is for one certificate."
            }
        if service.known == nil, service.dropIn != nil {
            warnings.append("If \(program) clears its environment, pass it \(variables.joined(separator: " and ")).")
        }
    }

    /// The steps of several sites, in which the changes that a program's sites share stand once.
    package static func combined(_ all: [ServiceSteps]) -> [ServiceSteps] {
        var seen: Set<ConfigurationEdit> = []
        return all.map { steps in
            var steps = steps
            let own = steps.configuration.filter { seen.insert($0).inserted }
            if !own.isEmpty { steps.configuration = own }
            return steps
        }
    }

    private static func credentialAdvice(for service: Service, _ state: ProgramState) -> [String] {
        let services = (try? Programs.read(service.program, below: service.root, expecting: []).services) ?? []
        return ((try? SharedSettings.load())?.slots ?? []).flatMap { slot -> [String] in
            switch state.credentials[slot.fileName]?.source {
            case .lacking(let further)?, .shared(let further)?:
                further.isEmpty ? [] : slot.advice(for: service, keys: services.map(\.key).unique, besides: further)
            default: []
            }
        }
    }

    /// It is assumed unless the listener refuses.
    private static func acceptsRSAKeyExchange(at listener: TLSProbe) -> Bool {
        var probe = listener
        probe.isLimitedToTLS12 = true
        probe.ciphers = "kRSA"
        do {
            _ = try probe.certificates(like: nil)
            return true
        } catch {
            return !error.lacksVersion && !error.reason.contains("handshake failure")
        }
    }

    package var lines: [String] {
        let advice = credential.map { $0.hasPrefix("`") ? "    " + $0.dropFirst().dropLast() : "  " + $0 }
        guard !configuration.isEmpty else { return ["\(program) cannot move to the KMS for \(site) yet."] + advice }
        guard address != nil else {
            let first = "\(program) has the client certificate of \(site), and sync keeps it current."
            return [first] + configuration.flatMap(\.text) + warnings.map { "  " + $0 } + advice
        }
        // Appended lines go together.
        let edits = configuration.enumerated().flatMap { index, edit in
            let previous = index > 0 ? configuration[index - 1] : nil
            return edit.text.dropFirst(
                edit.action == .append && previous?.action == .append && previous?.file == edit.file ? 1 : 0)
        }
        let watched = "  kmsctl watches \(addresses.joined(separator: ", "))."
        guard pending else { return ["\(program) follows \(site). It needs these lines."] + edits + [watched] + advice }
        let then = commands.count == 1 ? "  Then restart \(program), and run:" : "  Then run:"
        return [
            "To move \(program) to the KMS for \(site), make these changes. The numbers are those of the present lines."
        ]
            + edits + warnings.map { "  " + $0 } + [then] + commands.map { "    " + $0 } + [watched] + advice
    }
}
