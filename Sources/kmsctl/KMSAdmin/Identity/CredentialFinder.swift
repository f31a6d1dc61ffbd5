// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSClient
import KMSSupport
import KMSTransport

/// Finds the credentials that a command could use at the KMS that it has chosen, and reads the one of its identity.
///
/// A credential goes only to its own KMS: a slot's to that slot's endpoints, a login to the KMS that issued it. Any other
/// address gets only a credential that the command names.
struct CredentialFinder {
    let options: ConnectionOptions
    let need: Need
    let slots: KnownSlots
    /// The position of the slot that the command names.
    let named: Int?
    let session: Result<UserSession?, CommandFailure>
    let choice: SlotChoice

    /// The last login, if it is for this KMS.
    var login: UserSession? {
        guard choice.slot.hasFortanixAPI, let login = try? session.get() else { return nil }
        return choice.slot.endpoints.contains(login.endpoint) ? login : nil
    }

    /// Whether the address belongs to a slot, and to no other one than the command names.
    private var isOwnSlot: Bool { choice.isOwnKMS && (named == nil || named == choice.index) }

    var facts: IdentityFacts {
        var facts = options.ownFacts
        facts.hasKeyVariable = keyVariable != nil && mayReceiveKeyVariable
        facts.hasLogin = login != nil
        facts.slot = slotKind
        if choice.slot.logsInAsRole, need.acceptsAdministrator,
            (try? KnownSlots.loadAdministrator(.everything))?.apiKey != nil
        {
            facts.token = KnownSlots.shellNamesConfiguredNode ? .forNodeOfSlot : .forOtherAddress
        }
        return facts
    }

    private var slotKind: IdentityFacts.Slot {
        guard isOwnSlot else { return .none }
        if !slots.isConfigured(choice) { return .administrator }
        if choice.slot.hasWebServerRole { return .webServerRole }
        if choice.slot.logsInAsRole { return .otherRole }
        return choice.slot.hasFortanixAPI ? .fortanix : .other
    }

    /// Also puts the secrets that the connection needs into `slot`.
    func credential(of identity: Identity, slot: inout Configuration.Slot) throws -> Target.Credential {
        if [.login, .slot, .nobody].contains(identity) { noteUnsentKeyVariable() }
        let given = try givenCredential(of: identity)
        if identity == .slot || identity == .token {
            slot = try withSecrets(.all(ofSlot: choice.index))
            if !need.isDiagnosis { slot.warnings.forEach(Output.noteOnce) }
            let readsPIN = need.isDiagnosis || (need.isModule && slot.credential == nil)
            if readsPIN, choice.index == 0, let pin = try OwnProvider.credential(for: slot.endpoints) {
                slot.apiKey = pin
            }
            let own = try need.isDiagnosis || !slot.hasFortanixAPI ? slot.credential : APIKey.of(slot)
            if let own { return .app(own) }
        } else if choice.isOwnKMS, slot.hasClientCertificate {
            do {
                slot = try withSecrets(.clientCertificate(ofSlot: choice.index))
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
        return try given ?? .missing(noCredential())
    }

    /// Returns nil if the identity has no credential apart from the slot's settings.
    private func givenCredential(of identity: Identity) throws -> Target.Credential? {
        switch (identity, need) {
        case (_, .login): .missing(.notLoggedIn("you are not logged in"))
        case (.nobody, .session): try .missing(noCredential())
        case (.givenKey, .apiKey(let key)): .app(key)
        case (.givenKey, _): try options.apiKeyFile.map { .app(try APIKey.file($0, for: choice.slot)) }
        case (.keyVariable, _):
            try keyVariable.map { .app(try APIKey.variable($0, for: choice.slot.endpoints)) }
        case (.login, _): login.map { .user($0) }
        case (.tokenInSlot, _): try KnownSlots.loadAdministrator(.everything)?.apiKey.map { .app($0) }
        case (.token, _), (.slot, _), (.renewer, _), (.nobody, _): nil
        }
    }

    /// Doctor gets the first slot's variable from the configuration, as the module does.
    private var keyVariable: String? {
        guard choice.slot.hasFortanixAPI, !(need.isDiagnosis && choice.isOwnKMS) else { return nil }
        return need.variable("FORTANIX_API_KEY", ofSlot: named)
    }

    private func noteUnsentKeyVariable() {
        switch need {
        case .login, .session: return
        default: guard keyVariable != nil else { return }
        }
        Output.noteOnce(
            "FORTANIX_API_KEY is not sent to \(choice.slot.endpoints.joined(separator: ", ")), because it belongs"
                + " to another KMS; specify an API key with --api-key-file")
    }

    /// FORTANIX_API_KEY belongs to the KMS of FORTANIX_API_ENDPOINT, and otherwise to the first slot with Fortanix's API
    /// or to an address of no slot.
    private var mayReceiveKeyVariable: Bool {
        if let address = Environment.value("FORTANIX_API_ENDPOINT") {
            return choice.slot.endpoints == [(try? EndpointURL(address).text) ?? address]
        }
        return choice.index == 0 || !slots.first.hasFortanixAPI
    }

    private func withSecrets(_ secrets: Configuration.Secrets) throws(CommandFailure) -> Configuration.Slot {
        let current: [Configuration.Slot]
        do throws(ConfigurationError) {
            if slots.isConfigured(choice) {
                current = try KnownSlots.load(secrets, from: slots.settingsFile).slots
            } else {
                let own = try KnownSlots.loadAdministrator(
                    secrets == .all(ofSlot: choice.index) ? .everything : .clientCertificate(ofSlot: 0))
                current = slots.all.dropLast() + [own].compactMap(\.self)
            }
        } catch {
            let remedy: String =
                "Restore the credential. For adopted sites, run `kmsctl nginx adopt FILE` with a new file from"
                + " `kmsctl server add`."
            let mayBeAdopted: Bool =
                need.actsAsModule && (choice.slot.hasFortanixAPI || choice.slot.logsInAsRole)
            throw CommandFailure(.input, error.description, remedy: mayBeAdopted ? remedy : nil)
        }
        // The file is read a second time, and must still pair these secrets with these endpoints.
        guard var slot = current.dropFirst(choice.index).first, slot.endpoints == slots.all[choice.index].endpoints
        else {
            throw CommandFailure(
                .input, "the configuration changed while it was read", remedy: "Run the command again.")
        }
        slot.endpoints = choice.slot.endpoints
        return slot
    }

    private func noCredential() throws -> CommandFailure {
        let endpoints = choice.slot.endpoints.joined(separator: ", ")
        if choice.slot.hasFortanixAPI, !need.actsAsModule {
            guard let last = try session.get() else { return .notLoggedIn("you are not logged in") }
            return .notLoggedIn("the login is for \(last.endpoint), not for \(endpoints)")
        }
        guard isOwnSlot else {
            return CommandFailure(
                .unauthenticated,
                "\(endpoints) is not an endpoint of slot \"\(slots.all[named ?? 0].label)\", so it does not get that slot's"
                    + " credential", remedy: "Specify a credential for this endpoint with --api-key-file.")
        }
        let noun = need.isDiagnosis ? "API key" : "credential"
        return CommandFailure(.unauthenticated, "no \(noun) is configured", remedy: choice.slot.remedies.noCredential)
    }
}
