// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSClient
import KMSSupport
import KMSTransport

/// Decides for every command and backend which KMS it uses, how it connects and which credential it sends.
///
/// A credential goes only to its own KMS: a slot's to that slot's endpoints, a login to the KMS that issued it. Any other
/// address gets only a credential that the command names.
package struct TargetResolver {
    package enum Purpose {
        /// The command needs the API of Fortanix DSM and kmsd.
        case administration
        /// The command works with every backend.
        case keys
        /// The command manages sites or a renewer, with every backend. It may name their group.
        case fleet(group: String?)
        /// The command manages web servers, in whichever group.
        case servers
        /// The user logs in, and needs no credential yet.
        case login
        /// The command acts as this user, whatever else is set.
        case session(UserSession)
        /// The command acts as the app of an API key that the user has typed.
        case apiKey(Secret)
        /// The command does what the module does, so it ignores the login.
        case diagnosis
        /// The command works with every backend, and uses the module's credential instead of a login.
        case module
    }

    private let options: ConnectionOptions
    private let purpose: Purpose
    /// The configured slots, and then the administrator's.
    private let slots: [Configuration.Slot]
    private let configuredSlotCount: Int
    /// Why the administrator's variables describe no slot.
    private var variablesFailure: CommandFailure?
    /// The position of the slot of --slot.
    private let named: Int?
    /// The last login, if it can be read.
    private let session: Result<UserSession?, CommandFailure>
    /// The value of KMSCTL_ENDPOINT, if doctor has ignored it.
    package private(set) var ignoredEndpoint: String?

    /// It selects the Transit mount for an administrator's commands.
    static var groupVariable: String { "KMSCTL_GROUP" }

    package init(_ options: ConnectionOptions, for purpose: Purpose) throws {
        self.options = options
        self.purpose = purpose
        session =
            switch purpose {
            case .diagnosis, .module: .success(nil)
            case .session(let session): .success(session)
            default: Result { () throws(CommandFailure) in try UserSession.load() }
            }
        var slots: [Configuration.Slot]
        do {
            let configuration = try Self.load(.nothing, for: purpose)
            slots = configuration.slots
            if case .diagnosis = purpose {} else { configuration.warnings.forEach(Output.noteOnce) }
        } catch {
            let address = options.endpoint ?? options.endpointVariable ?? (try? session.get())?.endpoint
            guard options.slot == nil, address != nil, !Self.configurationRestrictsTrust else {
                throw CommandFailure(.input, error.description)
            }
            Output.noteOnce("the configuration is not used: \(error.description)")
            var slot = Configuration.Slot()
            slot.proxy = ProxySettings.fromEnvironment()
            slots = [slot]
        }
        configuredSlotCount = slots.count
        do {
            if purpose.acceptsAdministrator, var own = try Self.loadAdministrator(.nothing) {
                if slots.contains(where: { $0.label == own.label }) { own.label = "administrator" }
                slots.append(own)
            }
        } catch {
            // A command for another KMS must not fail because of these variables.
            variablesFailure = CommandFailure(.input, error.description)
        }
        self.slots = slots
        do {
            named =
                try options.slotIndex(in: slots)
                ?? Self.administrator(among: slots, configuredSlotCount, purpose, options, session)
        } catch {
            throw variablesFailure ?? error
        }
    }

    private static func loadAdministrator(_ secrets: Configuration.Secrets) throws(ConfigurationError)
        -> Configuration.Slot?
    {
        try .ofAdministrator(reading: secrets, in: try? ToolContext.get(), environment: Environment.value)
    }

    /// The position of the administrator's slot, if nothing else names a KMS, or only a web server's role.
    private static func administrator(
        among slots: [Configuration.Slot], _ configured: Int, _ purpose: Purpose, _ options: ConnectionOptions,
        _ session: Result<UserSession?, CommandFailure>
    ) -> Int? {
        guard slots.count > configured, options.endpoint ?? options.endpointVariable == nil else { return nil }
        let first: Configuration.Slot = slots[0]
        if first.hasFortanixAPI, first.endpoints.isEmpty { return (try? session.get()) == nil ? configured : nil }
        let hasToken: Bool =
            purpose.managesFleet && first.logsInAsRole && (try? loadAdministrator(.everything))?.apiKey != nil
        return hasToken && options.apiKeyFile == nil ? configured : nil
    }

    private static func load(
        _ secrets: Configuration.Secrets, for purpose: Purpose
    ) throws(ConfigurationError) -> Configuration {
        var ignored: [String] = []
        if case .module = purpose, shellNamesConfiguredNode { ignored = Configuration.Slot.clusterVariables }
        return try load(secrets, ignoring: ignored)
    }

    private static func load(
        _ secrets: Configuration.Secrets, ignoring variables: [String]
    ) throws(ConfigurationError) -> Configuration {
        try Configuration.load(reading: secrets, in: try? ToolContext.get()) {
            variables.contains($0) ? nil : Environment.value($0)
        }
    }

    /// An administrator's shell names one node of the cluster, while NGINX and the timers use all configured nodes.
    private static var shellNamesConfiguredNode: Bool {
        let variables = Configuration.Slot.clusterVariables
        guard let address = variables.compactMap(Environment.value).first, let node = try? url(address),
            let slot = try? load(.nothing, ignoring: variables).slots.first
        else { return false }
        return slot.endpoints.contains(node.text)
    }

    /// Whether a configuration that cannot be loaded has settings without which a command would trust more servers.
    private static var configurationRestrictsTrust: Bool {
        let paths = Configuration.pathVariables.compactMap(Environment.value).first.map { [$0] }
        return (paths ?? Configuration.defaultPaths).contains { path in
            guard var file = try? GivenFile(path: path) else { return false }
            return Secret(copying: &file.bytes).withBytes { bytes in
                bytes.split(separator: UInt8(ascii: "\n")).contains { line in
                    // Without zero bytes, UTF-16 matches too.
                    let key = line.lazy.filter { $0 != 0 }.prefix { !"#=".utf8.contains($0) }
                    let name = String(decoding: key, as: UTF8.self)
                    return name.contains("pinned_public_keys") || name.contains("min_tls_version")
                }
            }
        }
    }

    package mutating func resolve() throws -> Target {
        let address = try chosenAddress()
        let choice = SlotChoice(
            among: slots, named: named, address: address, keepsSettings: named != nil || isDiagnosis)
        var slot = choice.slot
        try check(slot)
        let login = (try? session.get()).flatMap { slot.endpoints.contains($0.endpoint) ? $0 : nil }
        let credential = try credential(for: choice, login, slot: &slot)
        if case .failure(let failure) = session, UserSession.isAccessible {
            Output.noteOnce("the last login is not used: \(failure.message)")
        }
        let caFile = try trust(&slot, login)
        if caFile != nil, choice.borrowsTrust { slot.tls.pins = [] }
        let tokens = slots.filter { $0.endpoints.contains(where: slot.endpoints.contains) }
        let own = slots[choice.index]
        let endpoint = try Self.url(slot.endpoints.first ?? "", allowsLoopbackHTTP: slot.allowsLoopbackHTTP)
        var target = Target(
            slot: slot, endpoint: endpoint, credential: credential, caFile: caFile,
            primaryEndpoint: address == nil ? own.endpoints.first : nil,
            tokens: [own] + tokens.filter { $0.label != own.label }, configuredSlotCount: configuredSlotCount)
        target.isAdministrator = choice.index >= configuredSlotCount
        let ignoresVariables = slots.count > configuredSlotCount && named == nil && options.endpoint == nil
        if ignoresVariables, slot.group == nil, purpose.managesFleet, !options.json, let label = slots.last?.label {
            Output.noteOnce(
                "this command uses \(endpoint). For the cluster of BAO_ADDR or VAULT_ADDR, add --slot \(label)")
        }
        if case .fleet(let group?) = purpose { return try target.inGroup(group) }
        guard target.isAdministrator else { return target }
        if let group = Environment.value(Self.groupVariable) { return try target.inGroup(group) }
        if case .servers = purpose {} else { target.needsGroup = true }
        return target
    }

    private var isDiagnosis: Bool { if case .diagnosis = purpose { true } else { false } }

    private var isModule: Bool { if case .module = purpose { true } else { false } }

    /// The variables describe the KMS of the first slot, so --slot turns them off.
    private func variable(_ name: String) -> String? {
        named == nil || (named == 0 && isDiagnosis) ? Environment.value(name) : nil
    }

    // MARK: Endpoints

    /// Returns nil for all endpoints of the named or the first slot.
    private mutating func chosenAddress() throws -> String? {
        if let address = options.endpoint {
            return try Self.url(address, allowsLoopbackHTTP: slots.contains(where: \.allowsLoopbackHTTP)).text
        }
        if isDiagnosis { return try diagnosedAddress() }
        if let address = options.endpointVariable { return try Self.url(address).text }
        guard named == nil else { return nil }
        if let configured = slots[0].endpoints.first {
            guard let login = loginAtOtherAddress else { return nil }
            let address = try Self.url(login.endpoint).text
            if !options.json, !Target.isLoopback(address) {
                Output.noteOnce("using the login at \(address); the module uses \(configured)")
            }
            return address
        }
        guard UserSession.isAccessible, let last = try session.get() else {
            if let variablesFailure { throw variablesFailure }
            if case .administration = purpose, let cluster = try? Self.loadAdministrator(.nothing) {
                try check(cluster)
            }
            throw CommandFailure(
                .input, "no KMS endpoint is configured",
                remedy: "Specify --endpoint https://host:port or set KMSCTL_ENDPOINT."
                    + (isModule
                        ? " On a web server, run `kmsctl nginx adopt` with its server file."
                        : " `kmsctl login` remembers it for later commands.")
                    + (purpose.acceptsAdministrator ? " For OpenBao or Vault, set BAO_ADDR or VAULT_ADDR." : ""))
        }
        return try Self.url(last.endpoint).text
    }

    /// The last login, if the command has no credential for the module's endpoints. One KMS can have several names.
    private var loginAtOtherAddress: UserSession? {
        guard let login = try? session.get(), !slots[0].endpoints.contains(login.endpoint), options.apiKeyFile == nil,
            variable("FORTANIX_API_KEY") == nil
        else { return nil }
        switch purpose {
        case .administration, .session: return login
        case .keys, .fleet, .servers: return slots[0].hasFortanixAPI ? login : nil
        case .login, .apiKey, .diagnosis, .module: return nil
        }
    }

    /// An administrator's shell exports KMSCTL_ENDPOINT, which must not keep doctor from testing what programs use.
    private mutating func diagnosedAddress() throws -> String? {
        guard slots[0].hasFortanixAPI, let text = variable("KMSCTL_ENDPOINT") else { return nil }
        let address = try Self.url(text).text
        if slots[0].endpoints.contains(address) { return nil }
        if slots[0].endpoints.isEmpty || options.apiKeyFile != nil { return address }
        ignoredEndpoint = address
        return nil
    }

    private static func url(_ address: String, allowsLoopbackHTTP: Bool = false) throws(CommandFailure) -> EndpointURL {
        do {
            return try EndpointURL(address, allowsLoopbackHTTP: allowsLoopbackHTTP)
        } catch {
            throw CommandFailure(.input, "invalid KMS endpoint: \(error.reason)")
        }
    }

    private func check(_ slot: Configuration.Slot) throws(CommandFailure) {
        guard !slot.endpoints.isEmpty else {
            throw CommandFailure(
                .input, "slot \"\(slot.label)\" has no endpoint, so its token is not present",
                remedy: "To add one, \(slot.endpointRemedy). On a new web server, `kmsctl nginx adopt` does that."
                    + (isDiagnosis
                        ? " Doctor uses no login: to test a KMS, add --endpoint URL --api-key-file FILE." : ""))
        }
        switch purpose {
        case .keys, .fleet, .servers, .diagnosis, .module: return
        case .administration, .login, .session, .apiKey: if slot.hasFortanixAPI { return }
        }
        throw CommandFailure(
            .input,
            "this command requires Fortanix DSM or kmsd, but the configured backend is \"\(slot.backend)\"",
            remedy:
                "Use that KMS's own tool, or select a Fortanix DSM or kmsd with --slot or --endpoint. Other"
                + " backends support doctor, config check, nginx, server, site, renewer, cert, agent deploy,"
                + " agent keyval, and key (without revoke and --group, and only as the destination of copy)."
                + (slot.group == nil ? "" : " For credentials and the audit log, see openbao.md."))
    }

    // MARK: Trust

    /// Applies the CA file that takes precedence over the configuration, and returns its path.
    private func trust(_ slot: inout Configuration.Slot, _ login: UserSession?) throws -> String? {
        let usesVariable = slot.hasFortanixAPI && ignoredEndpoint == nil
        if let file = options.caFile ?? (usesVariable ? variable("KMSCTL_CA_FILE") : nil) {
            slot.tls.replaceAuthorities(with: try KeyFileInput.authorities(file))
            return Target.absolute(file)
        }
        guard let file = login?.caFile else { return nil }
        do {
            slot.tls.replaceAuthorities(with: try KeyFileInput.authorities(file))
            return file
        } catch let failure as CommandFailure {
            Output.noteOnce("last login: \(failure.message)")
            return nil
        }
    }

    // MARK: Credential

    /// Also puts the secrets that the connection needs into `slot`.
    private func credential(
        for choice: SlotChoice, _ login: UserSession?, slot: inout Configuration.Slot
    ) throws -> Target.Credential {
        let given = try givenCredential(for: choice, login)
        // With Fortanix's API an administrator's command never silently acts as the web server's app.
        let actsAsSlot = named == choice.index || (named == nil && (isDiagnosis || isModule || !slot.hasFortanixAPI))
        if choice.isOwnKMS, given == nil, actsAsSlot {
            slot = try withSecrets(.all(ofSlot: choice.index), choice)
            if !isDiagnosis { slot.warnings.forEach(Output.noteOnce) }
            let readsPIN = isDiagnosis || (isModule && slot.credential == nil)
            if readsPIN, choice.index == 0, let pin = try OwnProvider.credential() { slot.apiKey = pin }
            let own = try isDiagnosis || !slot.hasFortanixAPI ? slot.credential : APIKey.of(slot)
            if let own { return .app(own) }
        } else if choice.isOwnKMS, slot.hasClientCertificate {
            do {
                slot = try withSecrets(.clientCertificate(ofSlot: choice.index), choice)
            } catch {
                Output.noteOnce("the client certificate is not used: \(error.message)")
            }
        }
        if given == nil, let missing = slot.missingCredential {
            return .missing(
                CommandFailure(.unauthenticated, "no credential was found: \(missing.cause)", remedy: missing.remedy))
        }
        return try given ?? .missing(noCredential(for: choice))
    }

    /// The credential that takes precedence over the slot's own.
    private func givenCredential(for choice: SlotChoice, _ login: UserSession?) throws -> Target.Credential? {
        switch purpose {
        case .login: return .missing(.notLoggedIn("you are not logged in"))
        case .session: return try login.map { .user($0) } ?? .missing(noCredential(for: choice))
        case .apiKey(let key): return .app(key)
        case .administration, .keys, .fleet, .servers, .diagnosis, .module: break
        }
        if let path = options.apiKeyFile { return .app(try APIKey.file(path, for: choice.slot)) }
        guard choice.slot.hasFortanixAPI else { return nil }
        // Doctor gets the first slot's variable from the configuration, as the module does.
        if !(isDiagnosis && choice.isOwnKMS), let text = variable("FORTANIX_API_KEY") {
            if mayReceiveKeyVariable(choice) { return .app(try APIKey.variable(text)) }
            Output.noteOnce(
                "FORTANIX_API_KEY is not sent to \(choice.slot.endpoints.joined(separator: ", ")), because it belongs"
                    + " to another KMS; specify an API key with --api-key-file")
        }
        return login.map { .user($0) }
    }

    /// FORTANIX_API_KEY belongs to the KMS of FORTANIX_API_ENDPOINT, and otherwise to the first slot with Fortanix's API
    /// or to an address of no slot.
    private func mayReceiveKeyVariable(_ choice: SlotChoice) -> Bool {
        if let address = Environment.value("FORTANIX_API_ENDPOINT") {
            return choice.slot.endpoints == [(try? EndpointURL(address).text) ?? address]
        }
        return choice.index == 0 || !slots[0].hasFortanixAPI
    }

    private func withSecrets(
        _ secrets: Configuration.Secrets, _ choice: SlotChoice
    ) throws(CommandFailure) -> Configuration.Slot {
        let current: [Configuration.Slot]
        do throws(ConfigurationError) {
            if choice.index < configuredSlotCount {
                current = try Self.load(secrets, for: purpose).slots
            } else {
                let own = try Self.loadAdministrator(
                    secrets == .all(ofSlot: choice.index) ? .everything : .clientCertificate(ofSlot: 0))
                current = slots.dropLast() + [own].compactMap(\.self)
            }
        } catch {
            let remedy: String =
                "Restore the credential. For adopted sites, run `kmsctl nginx adopt FILE` with a new file from"
                + " `kmsctl server add`."
            let mayBeAdopted: Bool =
                (isModule || isDiagnosis) && (choice.slot.hasFortanixAPI || choice.slot.logsInAsRole)
            throw CommandFailure(.input, error.description, remedy: mayBeAdopted ? remedy : nil)
        }
        // The file is read a second time, and must still pair these secrets with these endpoints.
        guard var slot = current.dropFirst(choice.index).first, slot.endpoints == slots[choice.index].endpoints else {
            throw CommandFailure(
                .input, "the configuration changed while it was read", remedy: "Run the command again.")
        }
        slot.endpoints = choice.slot.endpoints
        return slot
    }

    private func noCredential(for choice: SlotChoice) throws -> CommandFailure {
        let endpoints = choice.slot.endpoints.joined(separator: ", ")
        if choice.slot.hasFortanixAPI, !isDiagnosis, !isModule {
            guard let last = try session.get() else { return .notLoggedIn("you are not logged in") }
            return .notLoggedIn("the login is for \(last.endpoint), not for \(endpoints)")
        }
        guard choice.isOwnKMS, named ?? choice.index == choice.index else {
            return CommandFailure(
                .unauthenticated,
                "\(endpoints) is not an endpoint of slot \"\(slots[named ?? 0].label)\", so it does not get that slot's"
                    + " credential", remedy: "Specify a credential for this endpoint with --api-key-file.")
        }
        let noun = isDiagnosis ? "API key" : "credential"
        return CommandFailure(.unauthenticated, "no \(noun) is configured", remedy: choice.slot.remedies.noCredential)
    }
}

extension TargetResolver.Purpose {
    fileprivate var managesFleet: Bool { if case .keys = self { false } else { acceptsAdministrator } }

    /// Whether the command can use the cluster that BAO_ADDR or VAULT_ADDR names.
    fileprivate var acceptsAdministrator: Bool {
        switch self {
        case .keys, .fleet, .servers: true
        case .administration, .login, .session, .apiKey, .diagnosis, .module: false
        }
    }
}

extension ConnectionOptions {
    package func target(for purpose: TargetResolver.Purpose) throws -> Target {
        var resolver = try TargetResolver(self, for: purpose)
        return try resolver.resolve()
    }
}
