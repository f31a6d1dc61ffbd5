// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSClient
import KMSSupport
import KMSTransport

/// Decides for every command and backend which KMS it uses and how it connects. `Identity` has the credential.
package struct TargetResolver {
    private let options: ConnectionOptions
    private let need: Need
    private let slots: KnownSlots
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
        let hasAddress = options.ownFacts.address != .configuration || (try? session.get()) != nil
        // The last login can be to another KMS than the one of a file that the user has named.
        let namesFile = Configuration.pathVariables.contains { Environment.value($0) != nil }
        let needsFile = options.slot != nil || namesFile && options.ownFacts.address == .configuration
        // Doctor tests the module's own settings.
        let keyFile = options.slot == nil && !need.isDiagnosis ? options.apiKeyFile : nil
        slots = try KnownSlots(for: need, hasAddress: hasAddress && !needsFile, keyFile: keyFile)
        do {
            named = try options.slotIndex(in: slots.all)
        } catch {
            throw slots.variablesFailure ?? error
        }
        // A site of this machine has its own KMS.
        if case .local = need { return }
        let isFirstUnused = slots.first.hasFortanixAPI && slots.first.endpoints.isEmpty
        if named == nil, slots.administrator != nil, isFirstUnused, !hasAddress { named = slots.configuredCount }
    }

    package mutating func resolve() throws -> Target {
        let address = try chosenAddress()
        var finder = finder(at: address)
        try check(finder.choice.slot)
        let identity = IdentityRule.identity(for: need, finder.facts)
        if identity == .token, slots.isConfigured(finder.choice) {
            named = slots.configuredCount
            finder = self.finder(at: address)
        }
        let choice = finder.choice
        var slot = choice.slot
        let credential = try finder.credential(of: identity, slot: &slot)
        if case .failure(let failure) = session, UserSession.isAccessible {
            Output.noteOnce("the last login is not used: \(failure.message)")
        }
        let caFile = try trust(&slot, finder.login)
        if caFile != nil, choice.borrowsTrust { slot.tls.pins = [] }
        var target = Target(
            slot: slot, endpoint: try Self.url(slot.endpoints.first ?? "", allowsLoopbackHTTP: slot.allowsLoopbackHTTP),
            credential: credential, caFile: caFile,
            primaryEndpoint: address == nil ? slots.all[choice.index].endpoints.first : nil,
            tokens: slots.tokens(of: choice, at: slot.endpoints), configuredSlotCount: slots.configuredCount)
        target.isAdministrator = identity == .tokenInSlot || !slots.isConfigured(choice)
        guard identity != .tokenInSlot else { return target }
        noteUnusedCluster(besides: target)
        return try inGroup(target)
    }

    fileprivate mutating func facts() -> IdentityFacts {
        do {
            return finder(at: try chosenAddress(isQuiet: true)).facts
        } catch {
            return options.ownFacts
        }
    }

    private func finder(at address: String?) -> CredentialFinder {
        let keepsSettings = named != nil || need.isDiagnosis
        let choice = SlotChoice(among: slots.all, named: named, address: address, keepsSettings: keepsSettings)
        return CredentialFinder(
            options: options, need: need, slots: slots, named: named, session: session, choice: choice)
    }

    private func noteUnusedCluster(besides target: Target) {
        guard let cluster = slots.administrator, named == nil, options.endpoint == nil, !options.json else { return }
        let isOtherCluster = !target.slot.endpoints.contains(where: cluster.endpoints.contains)
        guard target.slot.group == nil ? need.managesFleet : isOtherCluster else { return }
        Output.noteOnce(
            "this command uses \(target.endpoint). For the cluster of BAO_ADDR or VAULT_ADDR, add --slot \(cluster.label)"
        )
    }

    private func inGroup(_ target: Target) throws -> Target {
        if let group = need.group { return try target.inGroup(group) }
        guard target.isAdministrator else { return target }
        if let group = Environment.value(Self.groupVariable) { return try target.inGroup(group) }
        if case .servers = need { return target }
        var target = target
        target.needsGroup = true
        return target
    }

    private func variable(_ name: String) -> String? { need.variable(name, ofSlot: named) }

    // MARK: Endpoints

    /// Returns nil for all endpoints of the named or the first slot.
    private mutating func chosenAddress(isQuiet: Bool = false) throws -> String? {
        if let address = options.endpoint {
            return try Self.url(address, allowsLoopbackHTTP: slots.all.contains(where: \.allowsLoopbackHTTP)).text
        }
        if need.isDiagnosis { return try diagnosedAddress() }
        if let address = options.endpointVariable { return try Self.url(address).text }
        guard named == nil else { return nil }
        if let configured = slots.first.endpoints.first {
            guard let login = loginAtOtherAddress else { return nil }
            let address = try Self.url(login.endpoint).text
            if !options.json, !Target.isLoopback(address), !isQuiet {
                Output.noteOnce("using the login at \(address); the module uses \(configured)")
            }
            return address
        }
        guard UserSession.isAccessible, let last = try session.get() else {
            if let failure = slots.variablesFailure { throw failure }
            if need.isFortanixOnly, let cluster = try? KnownSlots.loadAdministrator(.nothing) {
                try check(cluster)
            }
            throw CommandFailure(
                .input, "no KMS endpoint is configured",
                remedy: "Specify --endpoint https://host:port or set KMSCTL_ENDPOINT."
                    + (need.isModule
                        ? " On a web server, run `kmsctl nginx adopt` with its server file."
                        : " `kmsctl login` remembers it for later commands.")
                    + (need.acceptsAdministrator ? " For OpenBao or Vault, set BAO_ADDR or VAULT_ADDR." : ""))
        }
        return try Self.url(last.endpoint).text
    }

    /// The last login, if the command has no credential for the module's endpoints. One KMS can have several names.
    private var loginAtOtherAddress: UserSession? {
        guard let login = try? session.get(), !slots.first.endpoints.contains(login.endpoint),
            options.apiKeyFile == nil,
            variable("FORTANIX_API_KEY") == nil
        else { return nil }
        switch need {
        case .administration, .session: return login
        case .keys, .sites, .local, .fleet, .servers: return slots.first.hasFortanixAPI ? login : nil
        case .login, .apiKey, .diagnosis, .module: return nil
        }
    }

    /// An administrator's shell exports KMSCTL_ENDPOINT, which must not keep doctor from testing what programs use.
    private mutating func diagnosedAddress() throws -> String? {
        guard slots.first.hasFortanixAPI, let text = variable("KMSCTL_ENDPOINT") else { return nil }
        let address = try Self.url(text).text
        if slots.first.endpoints.contains(address) { return nil }
        if slots.first.endpoints.isEmpty || options.apiKeyFile != nil { return address }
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
        if slot.endpoints.isEmpty, need.isDiagnosis, (try? KnownSlots.loadAdministrator(.nothing)) != nil {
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
                    + (need.isDiagnosis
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

    var ownFacts: IdentityFacts {
        var facts = IdentityFacts()
        facts.hasKeyFile = apiKeyFile != nil
        facts.namesSlot = slot != nil
        if endpointVariable != nil { facts.address = .variable }
        if endpoint != nil { facts.address = .option }
        return facts
    }
}
