// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSClient

/// The option and the common steps of the commands that stop a key or undo that.
struct VersionsOption: ParsableArguments {
    @Flag(help: "Include all older and newer versions of the key.")
    var allVersions: Bool = false

    func run(
        _ change: KeyChange, keys names: [String], in kms: any KeyManager, _ options: ConnectionOptions,
        confirm: ([KeyTarget]) throws -> Void = { _ in }
    ) throws {
        if change.stopsKey { try names.forEach(kms.refuseRenewerRecord) }
        let plans = try kms.plans(for: change, keys: names, allVersions: allVersions)
        try confirm(plans.flatMap(\.targets))
        let report = KeyChangeReport(
            change: change, kms: kms, asJSON: options.json, asLines: allVersions || names.count > 1)
        for plan in plans { try report.print(try kms.apply(change, following: plan)) }
        if change.stopsKey, !options.json, let delay = kms.remedies.lateStop { Output.note(delay) }
        if let fallback = (try? options.target(for: .keys(.read)))?.slot.fallback {
            Output.note(
                "the fallback \"\(fallback)\" has its own copy of each key; make the same change there, with --slot")
        }
    }
}
