// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSClient
import KMSSupport
import KMSTransport

/// Decides for every command and backend which KMS it uses and how it connects. `IdentityRule` picks the credential.
///
/// A credential goes only to its own KMS: a slot's to that slot's endpoints, a login to the KMS that issued it. Any other
/// address gets only a credential that the command names.
package struct TargetResolver {
    private let options: ConnectionOptions
    private let need: Need
    /// The configured slots, and then the administrator's.
    private let slots: [Configuration.Slot]
    private let configuredSlotCount: Int
    /// Why the administrator's variables describe no slot.
    private var variablesFailure: CommandFailure?
    /// The position of the slot of --slot, or of the administrator's slot if the command uses that.
    private var named: Int?
    /// The last login, if it can be read.
    private let session: Result<UserSession?, CommandFailure>
    /// The value of KMSCTL_ENDPOINT, if doctor has ignored it.
    package private(set) var ignoredEndpoint: String?

    /// It selects the Transit mount for an administrator's commands.
    static var groupVariable: String { "KMSCTL_GROUP" }

    package init(_ options: ConnectionOptions, for need: Need) throws {
        self.options = options
        self.need = need
        session =
            switch need {
            case .diagnosis, .module: .success(nil)
            case .session(let session): .success(session)
            default: Result { () throws(CommandFailure) in try UserSession.load() }
            }
        var slots: [Configuration.Slot]
        do {
            let configuration = try Self.load(.nothing)
            slots = configuration.slots
            if case .diagnosis = need {} else { configuration.warnings.forEach(Output.noteOnce) }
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
            if need.acceptsAdministrator, var own = try Self.loadAdministrator(.nothing) {
                if slots.contains(where: { $0.label == own.label }) { own.label = "administrator" }
                slots.append(own)
            }
        } catch {
            // A command for another KMS must not fail because of these variables.
            variablesFailure = CommandFailure(.input, error.description)
        }
        self.slots = slots
        do {
            named = try options.slotIndex(in: slots)
        } catch {
            throw variablesFailure ?? error
        }
        if named == nil, hasOnlyAdministrator { named = configuredSlotCount }
    }

    private static func loadAdministrator(_ secrets: Configuration.Secrets) throws(ConfigurationError)
        -> Configuration.Slot?
    {
        try .ofAdministrator(reading: secrets, in: try? ToolContext.get(), environment: Environment.value)
    }

    /// Whether nothing but the administrator's variables names a KMS. A site of this machine has its own.
    private var hasOnlyAdministrator: Bool {
        if case .local = need { return false }
        guard slots.count > configuredSlotCount, options.ownFacts.address == .configuration else { return false }
        return slots[0].hasFortanixAPI && slots[0].endpoints.isEmpty && (try? session.get()) == nil
    }

    private static func load(_ secrets: Configuration.Secrets) throws(ConfigurationError) -> Configuration {
        try Configuration.load(reading: secrets, in: try? ToolContext.get(), environment: Environment.value)
    }

    /// Whether the administrator's variables name a node that the file lists for the first slot.
    private static var shellNamesConfiguredNode: Bool {
        let variables = Configuration.Slot.clusterVariables
        let file = try? Configuration.load(reading: .nothing, in: try? ToolContext.get()) {
            variables.contains($0) ? nil : Environment.value($0)
        }
        guard let address = variables.compactMap(Environment.value).first, let node = try? url(address) else {
            return false
        }
        return file?.slots.first?.endpoints.contains(node.text) == true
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
        var choice = choice(at: address)
        try check(choice.slot)
        let identity = IdentityRule.identity(for: need, facts(at: choice))
        if identity == .token, choice.index < configuredSlotCount {
            named = configuredSlotCount
            choice = self.choice(at: address)
        }
        var slot = choice.slot
        let login = login(at: slot)
        let credential = try credential(of: identity, for: choice, slot: &slot)
        if case .failure(let failure) = session, UserSession.isAccessible {
            Output.noteOnce("the last login is not used: \(failure.message)")
        }
        let caFile = try trust(&slot, login)
        if caFile != nil, choice.borrowsTrust { slot.tls.pins = [] }
        let own = slots[choice.index]
        let endpoint = try Self.url(slot.endpoints.first ?? "", allowsLoopbackHTTP: slot.allowsLoopbackHTTP)
        var target = Target(
            slot: slot, endpoint: endpoint, credential: credential, caFile: caFile,
            primaryEndpoint: address == nil ? own.endpoints.first : nil,
            tokens: tokens(of: choice, at: slot.endpoints), configuredSlotCount: configuredSlotCount)
        target.isAdministrator = identity == .tokenInSlot || choice.index >= configuredSlotCount
        guard identity != .tokenInSlot else { return target }
        let ignoresVariables = slots.count > configuredSlotCount && named == nil && options.endpoint == nil
        let mayMeanCluster =
            slot.group == nil
            ? need.managesFleet : !slot.endpoints.contains(where: (slots.last?.endpoints ?? []).contains)
        if ignoresVariables, mayMeanCluster, !options.json, let label = slots.last?.label {
            Output.noteOnce(
                "this command uses \(endpoint). For the cluster of BAO_ADDR or VAULT_ADDR, add --slot \(label)")
        }
        if let group = need.group { return try target.inGroup(group) }
        guard target.isAdministrator else { return target }
        if let group = Environment.value(Self.groupVariable) { return try target.inGroup(group) }
        if case .servers = need {} else { target.needsGroup = true }
        return target
    }

    /// No module has the administrator's slot. A web server has that cluster in its first slot.
    private func tokens(of choice: SlotChoice, at endpoints: [String]) -> [Configuration.Slot] {
        let configured = slots.prefix(configuredSlotCount).filter { $0.endpoints.contains(where: endpoints.contains) }
        guard choice.index < configuredSlotCount else { return configured.isEmpty ? [slots[0]] : configured }
        let own = slots[choice.index]
        return [own] + configured.filter { $0.label != own.label }
    }

    private func choice(at address: String?) -> SlotChoice {
        SlotChoice(among: slots, named: named, address: address, keepsSettings: named != nil || isDiagnosis)
    }

    private func login(at slot: Configuration.Slot) -> UserSession? {
        guard slot.hasFortanixAPI, let login = try? session.get() else { return nil }
        return slot.endpoints.contains(login.endpoint) ? login : nil
    }

    private var isDiagnosis: Bool { if case .diagnosis = need { true } else { false } }

    private var isModule: Bool { if case .module = need { true } else { false } }

    /// The variables describe the KMS of the first slot, so --slot turns them off.
    private func variable(_ name: String) -> String? {
        named == nil || (named == 0 && isDiagnosis) ? Environment.value(name) : nil
    }

    // MARK: Endpoints

    /// Returns nil for all endpoints of the named or the first slot.
    private mutating func chosenAddress(isQuiet: Bool = false) throws -> String? {
        if let address = options.endpoint {
            return try Self.url(address, allowsLoopbackHTTP: slots.contains(where: \.allowsLoopbackHTTP)).text
        }
        if isDiagnosis { return try diagnosedAddress() }
        if let address = options.endpointVariable { return try Self.url(address).text }
        guard named == nil else { return nil }
        if let configured = slots[0].endpoints.first {
            guard let login = loginAtOtherAddress else { return nil }
            let address = try Self.url(login.endpoint).text
            if !options.json, !Target.isLoopback(address), !isQuiet {
                Output.noteOnce("using the login at \(address); the module uses \(configured)")
            }
            return address
        }
        guard UserSession.isAccessible, let last = try session.get() else {
            if let variablesFailure { throw variablesFailure }
            if need.isFortanixOnly, let cluster = try? Self.loadAdministrator(.nothing) {
                try check(cluster)
            }
            throw CommandFailure(
                .input, "no KMS endpoint is configured",
                remedy: "Specify --endpoint https://host:port or set KMSCTL_ENDPOINT."
                    + (isModule
                        ? " On a web server, run `kmsctl nginx adopt` with its server file."
                        : " `kmsctl login` remembers it for later commands.")
                    + (need.acceptsAdministrator ? " For OpenBao or Vault, set BAO_ADDR or VAULT_ADDR." : ""))
        }
        return try Self.url(last.endpoint).text
    }

    /// The last login, if the command has no credential for the module's endpoints. One KMS can have several names.
    private var loginAtOtherAddress: UserSession? {
        guard let login = try? session.get(), !slots[0].endpoints.contains(login.endpoint), options.apiKeyFile == nil,
            variable("FORTANIX_API_KEY") == nil
        else { return nil }
        switch need {
        case .administration, .session: return login
        case .keys, .sites, .local, .fleet, .servers: return slots[0].hasFortanixAPI ? login : nil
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
        if slot.endpoints.isEmpty, isDiagnosis, (try? Self.loadAdministrator(.nothing)) != nil {
            throw CommandFailure(
                .input, "slot \"\(slot.label)\" has no endpoint, so its token is not present",
                remedy:
                    "Doctor tests the module, which a web server gets from `kmsctl server add` and `kmsctl nginx adopt`."
                    + " To test the cluster of BAO_ADDR or VAULT_ADDR with your token, set KMS_PKCS11_BACKEND=openbao.")
        }
        guard !slot.endpoints.isEmpty else {
            throw CommandFailure(
                .input, "slot \"\(slot.label)\" has no endpoint, so its token is not present",
                remedy: "To add one, \(slot.endpointRemedy). On a new web server, `kmsctl nginx adopt` does that."
                    + (isDiagnosis
                        ? " Doctor uses no login: to test a KMS, add --endpoint URL --api-key-file FILE." : ""))
        }
        guard need.isFortanixOnly, !slot.hasFortanixAPI else { return }
        if case .login = need, slot.group != nil {
            throw CommandFailure(
                .input, "OpenBao and Vault need no `kmsctl login`: commands use the token of BAO_TOKEN or VAULT_TOKEN",
                remedy: "To log in to Fortanix DSM or kmsd, add --endpoint.")
        }
        throw CommandFailure(
            .input,
            "this command requires Fortanix DSM or kmsd, but the configured backend is \"\(slot.backend)\"",
            remedy:
                "Use that KMS's own tool, or select a Fortanix DSM or kmsd with --slot or --endpoint. Other"
                + " backends support doctor, config check, nginx, server, site, renewer, cert, agent deploy,"
                + " agent keyval, and key (without --group, and only as the destination of copy)."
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

    fileprivate mutating func facts() -> IdentityFacts {
        do {
            return facts(at: choice(at: try chosenAddress(isQuiet: true)))
        } catch {
            return options.ownFacts
        }
    }

    private func facts(at choice: SlotChoice) -> IdentityFacts {
        var facts = options.ownFacts
        facts.hasKeyVariable = keyVariable(for: choice) != nil && mayReceiveKeyVariable(choice)
        facts.hasLogin = login(at: choice.slot) != nil
        facts.slot = kind(of: choice)
        if choice.slot.logsInAsRole, need.acceptsAdministrator,
            (try? Self.loadAdministrator(.everything))?.apiKey != nil
        {
            facts.token = Self.shellNamesConfiguredNode ? .forNodeOfSlot : .forOtherAddress
        }
        return facts
    }

    private func kind(of choice: SlotChoice) -> IdentityFacts.Slot {
        guard choice.isOwnKMS, named ?? choice.index == choice.index else { return .none }
        if choice.index >= configuredSlotCount { return .administrator }
        if choice.slot.hasWebServerRole { return .webServerRole }
        if choice.slot.logsInAsRole { return .otherRole }
        return choice.slot.hasFortanixAPI ? .fortanix : .other
    }

    /// Also puts the secrets that the connection needs into `slot`.
    private func credential(of identity: Identity, for choice: SlotChoice, slot: inout Configuration.Slot) throws
        -> Target.Credential
    {
        if [.login, .slot, .nobody].contains(identity) { noteUnsentKeyVariable(choice) }
        let given = try givenCredential(of: identity, for: choice)
        if identity == .slot || identity == .token {
            slot = try withSecrets(.all(ofSlot: choice.index), choice)
            if !isDiagnosis { slot.warnings.forEach(Output.noteOnce) }
            let readsPIN = isDiagnosis || (isModule && slot.credential == nil)
            if readsPIN, choice.index == 0, let pin = try OwnProvider.credential(for: slot.endpoints) {
                slot.apiKey = pin
            }
            let own = try isDiagnosis || !slot.hasFortanixAPI ? slot.credential : APIKey.of(slot)
            if let own { return .app(own) }
        } else if choice.isOwnKMS, slot.hasClientCertificate {
            do {
                slot = try withSecrets(.clientCertificate(ofSlot: choice.index), choice)
            } catch {
                Output.noteOnce("the client certificate is not used: \(error.message)")
            }
        }
        if identity == .tokenInSlot {
            slot.useToken()
            if !options.json {
                Output.noteOnce("using the administrator's token, because this web server can only sign")
            }
        }
        if given == nil, let missing = slot.missingCredential {
            return .missing(
                CommandFailure(.unauthenticated, "no credential was found: \(missing.cause)", remedy: missing.remedy))
        }
        return try given ?? .missing(noCredential(for: choice))
    }

    /// Returns nil if the identity has no credential apart from the slot's settings.
    private func givenCredential(of identity: Identity, for choice: SlotChoice) throws -> Target.Credential? {
        switch (identity, need) {
        case (_, .login): .missing(.notLoggedIn("you are not logged in"))
        case (.nobody, .session): try .missing(noCredential(for: choice))
        case (.givenKey, .apiKey(let key)): .app(key)
        case (.givenKey, _): try options.apiKeyFile.map { .app(try APIKey.file($0, for: choice.slot)) }
        case (.keyVariable, _):
            try keyVariable(for: choice).map { .app(try APIKey.variable($0, for: choice.slot.endpoints)) }
        case (.login, _): login(at: choice.slot).map { .user($0) }
        case (.tokenInSlot, _): try Self.loadAdministrator(.everything)?.apiKey.map { .app($0) }
        case (.token, _), (.slot, _), (.renewer, _), (.nobody, _): nil
        }
    }

    /// Doctor gets the first slot's variable from the configuration, as the module does.
    private func keyVariable(for choice: SlotChoice) -> String? {
        guard choice.slot.hasFortanixAPI, !(isDiagnosis && choice.isOwnKMS) else { return nil }
        return variable("FORTANIX_API_KEY")
    }

    private func noteUnsentKeyVariable(_ choice: SlotChoice) {
        switch need {
        case .login, .session: return
        default: guard keyVariable(for: choice) != nil else { return }
        }
        Output.noteOnce(
            "FORTANIX_API_KEY is not sent to \(choice.slot.endpoints.joined(separator: ", ")), because it belongs"
                + " to another KMS; specify an API key with --api-key-file")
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
                current = try Self.load(secrets).slots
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

extension ConnectionOptions {
    package func target(for need: Need) throws -> Target {
        guard case .local = need else {
            var resolver = try TargetResolver(self, for: need)
            return try resolver.resolve()
        }
        // A login can be at another address than the module's, so the identity decides how the KMS is chosen.
        if var resolver = try? TargetResolver(self, for: need),
            [.login, .token, .tokenInSlot].contains(IdentityRule.identity(for: need, resolver.facts()))
        {
            return try resolver.resolve()
        }
        return try target(for: .module)
    }

    /// If no KMS can be chosen, these are only the facts of the options.
    package func identityFacts(for need: Need) -> IdentityFacts {
        guard var resolver = try? TargetResolver(self, for: need) else { return ownFacts }
        return resolver.facts()
    }

    fileprivate var ownFacts: IdentityFacts {
        var facts = IdentityFacts()
        facts.hasKeyFile = apiKeyFile != nil
        facts.namesSlot = slot != nil
        if endpointVariable != nil { facts.address = .variable }
        if endpoint != nil { facts.address = .option }
        return facts
    }
}
