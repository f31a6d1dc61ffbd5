// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSBackend
import KMSModel

struct KeyUpdate: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "update", abstract: "Add operations to a key, forbid its export, or let apps manage it.",
            discussion:
                "This changes one version, and later rotations inherit the change. For an earlier version, give its ID"
                + " from `kmsctl key list --all`. Of the other KMSs, only Azure"
                + " can add an operation.")
    }

    @OptionGroup var key: KeyCommand.NamedKey
    @Option(
        help: ArgumentHelp(
            "Comma-separated list of further operations, such as DECRYPT. A key pair also gets their counterparts, such"
                + " as ENCRYPT. EXPORT cannot be added.", valueName: "list"))
    var addOperations: OperationList?
    @OptionGroup var management: ManagementOption
    @Flag(help: "Remove EXPORT from the key, with kmsd or Fortanix DSM. The API cannot add it again.")
    var noExport: Bool = false
    @Flag(
        name: .shortAndLong, help: "Remove EXPORT without confirmation. Required if standard input is not a terminal.")
    var yes: Bool = false

    func validate() throws {
        guard addOperations != nil || management.manageable || noExport else {
            throw ValidationError("Specify --add-operations, --manageable or --no-export.")
        }
        guard addOperations?.values.contains(.export) != true else {
            throw ValidationError(
                "EXPORT cannot be added. To move kmsd's keys, run `kmsd allow-export` on its machine.")
        }
        if noExport, !yes { try Confirmation(verb: "change").requireTerminal() }
    }

    func run() throws {
        let (view, isChanged) = try key.withKMS(.change) { kms -> (KeyView, Bool) in
            try kms.refuseRenewerRecord(named: key.name)
            var old = try kms.key(key.name)
            let losesExport: Bool = noExport && old.keyOps.contains(.export)
            if noExport { old = try removeExport(from: old, kms) }
            let asked = addOperations?.values ?? []
            let counterparts = old.objType.isAsymmetric ? asked.compactMap(\.publicTwin) : []
            let wanted = management.adding(to: KeyOperations(asked.union(counterparts)))
            guard !wanted.values.isSubset(of: old.keyOps.values) else { return (kms.view(old), losesExport) }
            return (kms.view(try kms.add(wanted, to: old)), true)
        }
        try Output.show(view, changed: isChanged, asJSON: key.options.json) { view.text }
    }

    private func removeExport(from object: Sobject, _ kms: any KeyManager) throws -> Sobject {
        guard let client = kms as? AdminClient else {
            throw CommandFailure(
                .refused, "only kmsd and Fortanix DSM can remove EXPORT from a key", remedy: "Replace the key instead.")
        }
        guard object.keyOps.contains(.export) else { return object }
        if !yes {
            if let lastUse = try client.usageNotice(of: KeyTarget(id: object.keyID.text, name: key.name)) {
                Output.note(lastUse)
            }
            try Confirmation(verb: "change").ask("Remove EXPORT from key \(key.name) permanently? Agents then lose it.")
        }
        return try client.removeExport(from: object)
    }
}
