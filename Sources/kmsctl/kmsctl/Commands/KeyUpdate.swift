// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSModel

struct KeyUpdate: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "update", abstract: "Add operations to a key, or let apps manage a key or certificate.",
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

    func validate() throws {
        guard addOperations != nil || management.manageable else {
            throw ValidationError("Specify --add-operations or --manageable.")
        }
        guard addOperations?.values.contains(.export) != true else {
            throw ValidationError(
                "EXPORT cannot be added. To move kmsd's keys, run `kmsd allow-export` on its machine.")
        }
    }

    func run() throws {
        let (view, isChanged) = try key.withKMS(.change) { kms -> (KeyView, Bool) in
            try kms.refuseRenewerRecord(named: key.name)
            let old = try kms.key(key.name)
            let asked = addOperations?.values ?? []
            let counterparts = old.objType.isAsymmetric ? asked.compactMap(\.publicTwin) : []
            let wanted = management.adding(to: KeyOperations(asked.union(counterparts)))
            guard !wanted.values.isSubset(of: old.keyOps.values) else { return (kms.view(old), false) }
            return (kms.view(try kms.add(wanted, to: old)), true)
        }
        try Output.show(view, changed: isChanged, asJSON: key.options.json) { view.text }
    }
}
