// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSAdmin
import KMSFleet
import KMSRenewal
import KMSSupport
import TestSupport
import Testing

/// A renewer without a credential of its own. Its setup ends at the timer, after all other checks.
private struct Entry: RenewerEntry {
    let groupName = "web"
    let groupID: String? = "1"
    let identity: String? = nil
    let exists = true
    let record: RenewerRecord?
    let isStopped: Bool
    private var failure: CommandFailure { CommandFailure(.refused, "the renewer is stopped") }

    func checkIdentity() throws { if isStopped { throw failure } }
    func credential(replacing: Bool, saved: Secret?) throws -> Secret? { throw failure }
    func permit(_ authority: Authority) {}
    func connection() throws -> SavedConnection { throw failure }
    func publish(_ new: RenewerRecord) throws -> Bool { throw failure }
    func remove() {}
}

struct RenewerSetupTests {
    private let state: ConfigurationFolder
    private let account: String
    private var folder: String { state.path + "/group-web" }

    init() throws {
        state = try ConfigurationFolder()
        account = try ACMEAccount.generate(inState: state.path + "/group-web").id
    }

    private func setup(in situation: String) throws -> RenewerSetup {
        let recorded = ["other host", "lost key"].contains(situation) ? String(repeating: "A", count: 43) : account
        let settings = """
            {"group": "web", "groupID": "1", "email": "a@example.com", "acmeServer": "", "httpPort": 80,
            "connection": {"endpoints": [], "addsSystemAuthorities": false, "pins": [], "backendSettings": {}},
            "legoOptions": [], "variables": {}, "formerAccounts": [],
            "account": "\(situation == "lost key" ? recorded : account)"}
            """
        try state.write(settings, to: "group-web/renewer.json")
        let kms = ReportingKMS(try MemoryKMS())
        let record = RenewerRecord(
            host: "kms2", thumbprint: recorded, acmeServer: "", usesDNS: false, httpPort: 80, importedKeys: nil)
        kms.renewer = Entry(record: record, isStopped: situation == "stopped")
        let connection = try ConnectionOptions.parse(["--endpoint", "https://kms.test"])
        return try RenewerSetup(group: "web", state: state.path, kms, connection)
    }

    @Test(arguments: [
        ("own", "", "the timer would lack"), ("other host", "", "already has a renewer, on kms2"),
        ("other host", "--new-account", "already has a renewer"), ("other host", "--replace", "the timer would lack"),
        ("lost key", "", "is missing or damaged"), ("lost key", "--new-account", "the timer would lack"),
        ("stopped", "", "is stopped"), ("stopped", "--new-account", "the timer would lack"),
    ])
    func aRenewerIsReplacedOnlyOnRequest(situation: String, option: String, cause: String) {
        var options = RenewerSetup.Options()
        options.replaces = option == "--replace"
        options.needsNewAccount = option == "--new-account"
        let message = failureMessage { _ = try setup(in: situation).run(options) }
        #expect(message.contains(cause), "\(message)")
    }

    @Test func aRemovalDeletesTheSecretsButNoFileOfTheOperator() throws {
        for name in ["api-key", "notes"] { try state.write("text", to: "group-web/" + name) }
        try setup(in: "own").remove()
        #expect(try GivenFile.names(inFolder: folder) == ["notes"])
    }

    /// The thumbprint goes into NGINX's configuration.
    @Test(arguments: [("_", true), ("", false), ("AA", false), (";", false), ("$", false), (" ", false)])
    func aRecordNeedsAValidThumbprint(end: String, isValid: Bool) throws {
        let record = RenewerRecord(
            host: "", thumbprint: String(repeating: "A", count: 42) + end, acmeServer: "", usesDNS: false, httpPort: 80,
            importedKeys: nil)
        #expect(try RenewerRecord(text: Output.compact(record)) == (isValid ? record : nil))
    }
}
