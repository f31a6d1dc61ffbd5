import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport

/// The KMS of the module's configuration, when that speaks another API than Fortanix's: then kmsctl sees what programs
/// see.
package final class OtherKMS {
    package private(set) var slot: Configuration.Slot
    package private(set) var backend: any Backend
    /// Whether it may create roles for other machines.
    let isAdministrator: Bool
    /// Whether the command has named no group, so that the only one was selected.
    var hasDefaultGroup: Bool = false
    /// The label under which programs find these keys.
    private let tokenLabel: String
    private let isOnlyToken: Bool
    private let seconds: Int
    package var isShared: Bool = false
    package var chainFolder: ChainFolder?
    /// The last answer for a label. A key and its certificate must be of one moment: a rotation changes their names.
    private var last: (label: String, keys: [KeyDescription])?
    /// By the key's ID. A later version with the same key material can extend a version's own date.
    private var expiries: [String?: Int64] = [:]
    private let serverTime: () -> Int64?
    /// The seconds by which the KMS's clock is ahead of this machine's.
    private(set) lazy var clockOffset: Int64 = serverTime().map { $0 - Timestamp.now.seconds } ?? 0

    package init(_ target: Target, _ options: ConnectionOptions) throws {
        slot = target.slot
        tokenLabel = target.tokens.first?.label ?? slot.label
        isOnlyToken = target.configuredSlotCount == 1
        seconds = options.timeout
        isAdministrator = target.isAdministrator
        serverTime = target.serverTime
        do {
            backend = try Connection(slot).backend
            try logIn(with: target.credential.appSecret())
        } catch let error as TransportError {
            throw CommandFailure(.input, error.message)
        } catch let error as BackendError {
            var failure: CommandFailure = CommandFailure(error, target.slot, remedy: \.wrongCredential)
            if failure.code == .unauthenticated, target.slot.logsInAsRole {
                failure.remedy =
                    "\(failure.remedy ?? "") If the server was removed, adopt a new file from `kmsctl server add`."
            }
            throw failure
        }
        // A token needs no login, which would have made this session see all earlier changes.
        if isAdministrator { _ = backend.roleAdministration?.nodes(deadline: deadline.limited(toMilliseconds: 2_000)) }
        if target.needsGroup { try selectOnlyGroup() }
    }

    /// A login needs the cluster's leader. So it waits for an election as long as a handshake would.
    private func logIn(with credential: Secret) throws(BackendError) {
        let election = deadline.limited(toMilliseconds: slot.deadlineMilliseconds)
        while true {
            do {
                return try backend.authenticate(credential, deadline: deadline)
            } catch {
                guard error.kind == .unavailable, slot.logsInAsRole, slot.endpoints.count > 1, !election.isOver else {
                    throw error
                }
                Gate.pause(milliseconds: 500)
            }
        }
    }

    package var loginReport: LoginReport? { backend.loginReport }

    package func expiry(of key: Sobject) -> Int64? { expiries[key.kid] }

    /// Continues with the keys of another group.
    func select(group name: String) throws {
        slot = try slot.inGroup(name)
        backend = backend.roleAdministration?.inGroup(name) ?? backend
        last = nil
    }

    package var deadline: Deadline { Deadline(milliseconds: seconds * 1_000) }

    package func close() { backend.signOut(deadline: Deadline(milliseconds: 1_000)) }

    package var hasVersionIDs: Bool { backend.capabilities.contains(.versionIDs) }
    package var hasFixedAlgorithms: Bool { backend.capabilities.contains(.fixedAlgorithms) }
    package var hasPagedInventory: Bool { false }

    /// Transit clears its mark of an import with the first rotation.
    package func hasGenerated(_ key: Sobject) -> Bool { key.customMetadata?["generated"] != nil }

    package func forgetResponses() { last = nil }

    /// An entry of the setting `keys` may be waiting for its import, so a missing one is no warning.
    package func inventory() throws -> [Sobject] { try listAll(isQuiet: true).map { Sobject($0) } }

    package func view(_ key: Sobject) -> KeyView {
        var view = KeyView(key, token: tokenLabel, isOnlyToken: isOnlyToken, group: slot.group)
        view.algorithm = key.customMetadata?["algorithm"]
        // The service can give the label to a new key by itself.
        if hasVersionIDs, view.nginx != nil {
            view.nginx = view.pkcs11_uri.map { "ssl_certificate_key \"engine:pkcs11:\($0)\";" }
        }
        return view
    }

    package func key(_ name: String) throws -> Sobject {
        let short = backend.shortName(name)
        return try key(short, near: short)
    }

    /// A key comes before the certificate that has its label.
    package func key(_ name: String, near label: String) throws -> Sobject {
        let nearby = try descriptions(near: label)
        var found = nearby.filter { $0.label == Array(name.utf8) || $0.id.text == name }
        // `object_dir` can have another label for the key.
        if found.isEmpty { found = nearby.filter { $0.name == name } }
        if found.isEmpty, name == label { found = try unlisted(name) }
        let keys = found.filter { $0.type != .certificate && !$0.isPublicOnly }
        // Azure ignores case, and returns all versions of the key.
        guard let key = keys.first(where: { $0.name.lowercased() == name.lowercased() }) ?? keys.first ?? found.first
        else {
            throw CommandFailure(
                .notFound, "there is no key \"\(name)\"\(slot.inKeyLocation)",
                remedy: (slot.keys.contains(name) ? slot.remedies.namedKey : slot.remedies.unseenKey)
                    + (isOnlyToken ? "" : " Use --slot to select another slot."))
        }
        return Sobject(key)
    }

    /// A key that has `name` only at the KMS, such as `alias/www`. The error says why a key is not listed.
    private func unlisted(_ name: String) throws -> [KeyDescription] {
        do {
            return try backend.keys(named: name, deadline: deadline)
        } catch {
            throw CommandFailure(error, slot, remedy: slot.keys.contains(name) ? \.namedKey : \.unseenKey)
        }
    }

    /// - Parameter label: what has it, and what the KMS tells together with that; nil: everything.
    package func objects(near label: String? = nil) throws -> [Sobject] {
        try descriptions(near: label).map { Sobject($0) }
    }

    package func export(_ descriptor: SobjectDescriptor) throws -> Secret {
        do {
            return try backend.export(KeyID(descriptor.kid ?? ""), deadline: deadline)
        } catch {
            throw CommandFailure(error, slot) { slot.hasWebServerRole ? Self.administratorRemedy : $0.export }
        }
    }

    private static var administratorRemedy: String {
        "A web server can only sign. Set the administrator's BAO_ADDR and BAO_TOKEN, or VAULT_ADDR and VAULT_TOKEN, and add --slot openbao."
    }

    /// Runs requests that may change a key.
    package func perform<Result>(_ body: () throws -> Result) throws -> Result {
        last = nil
        do {
            return try Progress.during("a request to the KMS", isShown: false, body)
        } catch let error as BackendError {
            var failure = CommandFailure(error, slot) { _ in "Allow this operation in the credential's policy." }
            if error.kind == .forbidden, slot.hasWebServerRole { failure.remedy = Self.administratorRemedy }
            if error.kind != .forbidden, !error.isOutage { failure.remedy = error.remedy }
            if error.kind == .forbidden { failure.cause = .denied }
            if error.kind == .unsupported { failure.cause = .unsupported }
            if error.kind == .conflict { failure.cause = .refusal(.nameTaken) }
            throw failure
        }
    }

    func seesAnyObject() throws -> Bool { try !list(KeyQuery(), enough: 1).isEmpty }

    /// A name needs no entry in the setting `keys`. The caller reports a key that is missing.
    private func descriptions(near label: String?) throws -> [KeyDescription] {
        guard let label else { return try listAll(isQuiet: false) }
        if let last, last.label == label { return last.keys }
        let query: KeyQuery = KeyQuery(label: label)
        let entries: SlotKeys = SlotKeys(backend, of: slot)
        let unlisted: KeyQuery? = entries.pinsVersion(of: label) ? nil : entries.unlisted(query)
        var keys: [KeyDescription] = try unlisted.map { try list($0, isQuiet: true) } ?? []
        if keys.isEmpty { keys = try list(query, isQuiet: true) }
        if storesChains, keys.first?.id.text.hasPrefix(label + "/") == true {
            keys = try ContinuedKey(label, keys, read: continuation).objects
        }
        last = (label, keys)
        return keys
    }

    private func listAll(isQuiet: Bool) throws -> [KeyDescription] {
        let keys = try list(KeyQuery(), isQuiet: isQuiet)
        return storesChains ? ContinuedKey.merging(keys) : keys
    }

    /// - Parameter enough: with so many no further page is read.
    private func list(_ query: KeyQuery, enough: Int = .max, isQuiet: Bool = false) throws -> [KeyDescription] {
        let slotKeys: SlotKeys = SlotKeys(backend, of: slot) { if !isQuiet { Output.note($0) } }
        let objects: SlotObjects = SlotObjects(backend, of: slot, keys: slotKeys, context: try ToolContext.get())
        let keys: [KeyDescription]
        do {
            keys = try objects.list(matching: query, enough: enough, deadline: deadline)
        } catch {
            guard isAdministrator, error.cause == .unknownRoute else {
                throw CommandFailure(error, slot, remedy: \.listing)
            }
            let others: [String] = (try? groupNames()) ?? []
            throw CommandFailure(
                .notFound, "there is no group \"\(slot.group ?? "")\"",
                remedy: (others.isEmpty ? "" : "Existing groups: \(Output.firstFew(others)). ")
                    + "`kmsctl renewer setup` or `kmsctl server add` creates one.")
        }
        for key in keys { expiries[key.id.text] = key.lastSeconds }
        return keys
    }
}

extension Sobject {
    /// As Fortanix's API would show it.
    package init(_ key: KeyDescription) {
        self.init(
            kid: key.id.text, name: key.name, objType: key.type, keyOps: key.operations, enabled: key.isEnabled,
            publicOnly: key.isPublicOnly)
        unknownValues[.objType] = key.unsupportedType
        keySize = key.bits
        ellipticCurve = key.curve
        state = key.state
        createdAt = key.creationTime.flatMap(Timestamp.init(iso8601:))
        activationDate = key.startSeconds.map { Timestamp(seconds: $0) }
        deactivationDate = key.endSeconds.map { Timestamp(seconds: $0) }
        // OpenBao disables a key by soft deletion.
        if state == .deleted { enabled = false }
        neverExportable = key.isNeverExportable
        pubKey = key.publicKey.map { Data($0) }
        value = key.value.map { Data($0) }
        rsa = RSAOptions()
        rsa?.binding = key.binding
        customMetadata = [:]
        customMetadata?[ChainMetadata.notes] = key.chainNotes
        customMetadata?["algorithm"] = key.binding?.name
        if key.isLocal { customMetadata?["generated"] = "" }
        customMetadata?[PKCS11Metadata.id] = key.attributes["id"].map { PercentCoding.encode($0) }
        let label = key.attributes["label"] ?? key.attributes[ContinuedKey.labelAttribute]
        customMetadata?[PKCS11Metadata.label] = label.map { PercentCoding.encode($0) }
        customMetadata?[ContinuedKey.firstKeyAttribute] = key.attributes[ContinuedKey.firstKeyAttribute].map {
            String(decoding: $0, as: UTF8.self)
        }
    }
}
