// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSBackend
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport
import OpenSSLCrypto

// Doctor's step `list`: finds the keys to test.

extension Diagnosis {
    /// - Parameter wanted: the keys of `--key`.
    /// - Returns: nil if the step failed.
    mutating func list(_ slot: Configuration.Slot, _ backend: any Backend, wanted: [String]) -> [KeyDescription]? {
        guard slot.keys.isEmpty else { return lookUp(slot.keys, slot, backend, areRequired: true) }
        if !Self.listsAll(slot, backend, wanted: wanted), let names = backend.keyNames {
            checkPermission(toList: names, slot)
            return lookUp(wanted, slot, backend, areRequired: false)
        }
        let listed: [KeyDescription]? = run(.list, slot: slot.label) { () throws(CommandFailure) in
            var keys: [KeyDescription] = []
            var page: PageToken?
            do throws(BackendError) {
                repeat {
                    let answer = try backend.listKeys(matching: KeyQuery(), page: page, deadline: slot.deadline)
                    keys += answer.keys
                    page = answer.next
                } while page != nil
            } catch {
                throw CommandFailure(error, slot) { $0.listing + " " + Self.namingRemedy }
            }
            return (keys, Self.summary(keys))
        }
        if let listed { warnAboutSharedNames(among: withNamesOfPrograms(listed, slot, backend), slot) }
        return listed
    }

    /// The listing with the labels and IDs that `object_dir` has.
    private mutating func withNamesOfPrograms(
        _ listed: [KeyDescription], _ slot: Configuration.Slot, _ backend: any Backend
    ) -> [KeyDescription] {
        guard let folder = slot.objectDirectory else { return listed }
        do {
            let keys = SlotKeys(backend, of: slot) { _ in }
            return try SlotObjects(backend, of: slot, keys: keys, context: ToolContext.get())
                .list(matching: KeyQuery(), deadline: slot.deadline)
        } catch {
            warn(
                .list, slot: slot.label, subject: folder, "the IDs in \(folder) could not be compared",
                remedy: "Check that this user can read it.")
            return listed
        }
    }

    /// Names the keys that the module hides behind another one with the same ID or label.
    private mutating func warnAboutSharedNames(among objects: [KeyDescription], _ slot: Configuration.Slot) {
        let keys = objects.filter { $0.type.category == .secretKey || $0.type.isAsymmetric && !$0.isPublicOnly }
            .sorted { ($0.creationOrder, $0.id.text) < ($1.creationOrder, $1.id.text) }
        let byID = Dictionary(grouping: keys, by: Self.pkcs11ID)
        let byLabel = Dictionary(grouping: keys) { [$0.type.isAsymmetric ? 1 : 0] + $0.label }
        let shared =
            byID.filter { !$0.key.isEmpty }.values.map { ("CKA_ID", $0) }
            + byLabel.filter { $0.key.count > 1 }.values.map { ("label", $0) }
        for (kind, group) in shared.sorted(by: { ($0.0, $0.1[0].name) < ($1.0, $1.1[0].name) }) {
            // As in the module, a key that has its label as its name hides the others with that label.
            let names = Set(group.map { Array($0.name.utf8) })
            let isLoser = { (key: KeyDescription) in key.label != Array(key.name.utf8) && names.contains(key.label) }
            let rivals = group.filter { !isLoser($0) } + group.filter(isLoser)
            // One key can have several names, or be imported twice.
            let first = rivals[0]
            let hidden = rivals.dropFirst().filter { first.publicKey == nil || $0.publicKey != first.publicKey }
            guard let next = hidden.first else { continue }
            let type = next.type.isAsymmetric ? "privkey" : "secrkey"
            let change =
                kind == "label" ? "p11tool --set-label" : "pkcs11-tool --type \(type) --label LABEL --set-id ID"
            let isLocked = slot.objectDirectory == nil && !hidden.allSatisfy { $0.operations.contains(.appManageable) }
            let unlock = isLocked ? "`kmsctl key update NAME --manageable`, and then " : ""
            warn(
                .list, slot: slot.label, subject: first.name,
                "these keys have the same \(kind), which selects only the first: "
                    + Output.firstFew([first.name] + hidden.map(\.name)),
                remedy:
                    "Delete those that you do not need. To give one its own, run \(unlock)`\(change)` as an app that may manage keys."
            )
        }
    }

    /// Without a stored ID, a key pair has that of its public key.
    private static func pkcs11ID(of key: KeyDescription) -> [UInt8] {
        if let stored = key.attributes["id"] { return stored }
        guard let info = key.publicKey else { return [] }
        return (try? PublicKey.identifier(subjectPublicKeyInfo: info, in: ToolContext.get())) ?? []
    }

    /// Adds the keys to which programs have given one of the `wanted` labels, under that label.
    static func addingLabelled(
        _ wanted: [String], to listed: [KeyDescription], _ slot: Configuration.Slot, _ backend: any Backend
    ) -> [KeyDescription] {
        var keys: [KeyDescription] = listed
        for label in wanted where !keys.contains(where: { $0.isCalled(label) }) {
            guard let key = signingKey(labelled: label, slot, backend) else { continue }
            keys.removeAll { $0.id == key.id && !wanted.contains(where: $0.isCalled) }
            keys.append(key)
        }
        return keys
    }

    /// It never fails, because the caller reports a key that stays missing.
    private static func signingKey(labelled label: String, _ slot: Configuration.Slot, _ backend: any Backend)
        -> KeyDescription?
    {
        let keys: SlotKeys = SlotKeys(backend, of: slot) { _ in }
        let found: [KeyDescription]? = try? SlotObjects(backend, of: slot, keys: keys, context: ToolContext.get())
            .list(matching: KeyQuery(label: label), deadline: slot.deadline)
        var key: KeyDescription? = found?.first { $0.label == Array(label.utf8) && $0.signs }
        key?.name = label
        return key
    }

    /// False with `--key` at a KMS that lists only names. A listing would read each key there, even those that the policy
    /// denies.
    static func listsAll(_ slot: Configuration.Slot, _ backend: any Backend, wanted: [String]) -> Bool {
        !slot.keys.isEmpty || wanted.isEmpty || backend.keyNames?.hasPublicKeys != false
    }

    private static var namingRemedy: String { "Or specify the slot's keys in the keys setting, which avoids listing." }

    private mutating func checkPermission(toList names: any KeyNameListing, _ slot: Configuration.Slot) {
        do throws(BackendError) {
            _ = try names.listNames(page: nil, size: nil, deadline: slot.deadline)
        } catch {
            guard error.kind == .forbidden else { return }
            warn(
                .list, slot: slot.label, subject: nil,
                "programs that list all keys, such as OpenSSL's pkcs11 engine, find none: \(error.message)",
                remedy: slot.remedies.listing + " " + Self.namingRemedy)
        }
    }

    /// - Parameter areRequired: a name without a key fails this step, and not only its signature.
    private mutating func lookUp(
        _ names: [String], _ slot: Configuration.Slot, _ backend: any Backend, areRequired: Bool
    ) -> [KeyDescription]? {
        var keys: [KeyDescription] = []
        var failures: [(name: String, failure: CommandFailure)] = []
        let listed: Void? = run(.list, slot: slot.label) { () throws(CommandFailure) in
            for name in names {
                do throws(BackendError) {
                    var found = try backend.keys(named: name, deadline: slot.deadline)
                    // The KMS may know a key by more names than its label, such as `alias/www`.
                    if !areRequired, !found.isEmpty, !found.contains(where: { $0.isCalled(name) }) {
                        found[found.firstIndex { $0.name.lowercased() == name.lowercased() } ?? 0].name = name
                    }
                    keys += found
                    guard found.isEmpty, areRequired else { continue }
                    throw BackendError(
                        .notFound,
                        "the keys setting lists \"\(name)\", but the app sees no such key\(slot.inKeyLocation)")
                } catch {
                    let failure = CommandFailure(error, slot, remedy: areRequired ? \.namedKey : \.unseenKey)
                    guard error.concernsOneKey else { throw failure }
                    // A program's label need not be a valid name in the KMS.
                    if !areRequired, error.cause == .invalidKeyName,
                        let key = Self.signingKey(labelled: name, slot, backend)
                    {
                        keys.append(key)
                    } else {
                        failures.append((name, failure))
                    }
                }
            }
            var seen: Set<KeyID> = []
            keys = keys.filter { seen.insert($0.id).inserted }
            return ((), Self.summary(keys) + (areRequired ? ", from the keys setting" : ", from --key"))
        }
        for (name, failure) in failures {
            fail(.list, slot: slot.label, subject: name, failure)
        }
        return listed == nil || (keys.isEmpty && !failures.isEmpty) ? nil : keys
    }

    private static func summary(_ keys: [KeyDescription]) -> String {
        let certificates = keys.count { $0.type == .certificate }
        return "\(keys.count) objects: \(keys.count(where: \.signs)) signing keys, \(certificates) certificates"
    }
}
