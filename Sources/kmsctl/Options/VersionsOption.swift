// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import KMSAdmin

/// The option and the common steps of the commands that stop a key or undo that.
struct VersionsOption: ParsableArguments {
    @Flag(help: "Include all older and newer versions of the key.")
    var allVersions: Bool = false

    func run(
        _ change: KeyChange, keys names: [String], in kms: any KeyManager, asJSON: Bool,
        confirm: ([KeyTarget]) throws -> Void = { _ in }
    ) throws {
        let plans = try kms.plans(for: change, keys: names, allVersions: allVersions)
        try confirm(plans.flatMap(\.targets))
        let report = KeyChangeReport(change: change, kms: kms, asJSON: asJSON, asLines: allVersions || names.count > 1)
        for plan in plans { try report.print(try kms.apply(change, following: plan)) }
    }
}
