// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import HTTPTypes
import KMSMaintenance
import KMSModel
import KMSServer
import KMSStore
import KMSSupport
import Testing

@Suite("Random creations, deletions, revocations, backups and restores")
struct RestoreSimulationTests {
    @Test("nothing revoked or deleted signs again, and no deleted key is lost", arguments: UInt64(1)...4)
    func simulation(seed: UInt64) async throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        let machine = SimulatedMachine(directory, seed: seed)
        for _ in 0..<5 {
            try await machine.serve { kms in
                for _ in 0..<25 { try await machine.takeStep(kms) }
            }
            try machine.restoreAnyBackup()
        }
        try await machine.recoverAllKeys()
    }
}

/// One kmsd with its backups, and what its users know.
final class SimulatedMachine {
    /// A linear congruential generator, with Knuth's constants.
    struct Chance: RandomNumberGenerator {
        var state: UInt64

        mutating func next() -> UInt64 {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return state
        }
    }

    private enum Step: CaseIterable {
        case createKey, deleteKey, restoreKey, revokeKey, createApp, revokeApp, backUp
    }

    let directory: DataDirectory
    var chance: Chance
    var story: [String] = []
    private(set) var administrator: String = ""
    /// An app that every backup has, with a key that nobody revokes.
    var witness: (app: TestKMS.TestApp, kid: String)?
    private var keys: [String] = []
    private var revokedKeys: Set<String> = []
    var deletedKeys: Set<String> = []
    private var apps: [TestKMS.TestApp] = []
    var revokedApps: [TestKMS.TestApp] = []
    var backups: [String] = []
    private var keptData: [String] = []
    var comment: Comment { "\(story.joined(separator: ", "))" }

    init(_ directory: DataDirectory, seed: UInt64) {
        self.directory = directory
        chance = Chance(state: seed)
    }

    func serve(_ body: (TestKMS) async throws -> Void) async throws {
        try await TestKMS.run(on: directory) { kms in
            await DeletionWatch(core: kms.core, logger: TestKMS.logger).start()
            administrator = try await kms.administrator()
            if witness == nil {
                let app = try await kms.app("witness")
                witness = (app, try await kms.signingKey("witness", app))
                backups.append(try backUp(directory))
            }
            try await checkRevocations(kms)
            try await body(kms)
            try await checkRevocations(kms)
        }
    }

    func takeStep(_ kms: TestKMS) async throws {
        let witness = try #require(witness)
        let step = try #require(Step.allCases.randomElement(using: &chance))
        let kid = keys.suffix(4).randomElement(using: &chance) ?? newID()
        let path = "/crypto/v1/keys/\(kid)"
        story.append("\(step) \(keys.firstIndex(of: kid) ?? -1)")
        switch step {
        case .createKey:
            let body = #"{"name":"k\#(keys.count % 5)","obj_type":"EC","elliptic_curve":"NistP256"}"#
            let answer = try await kms.post("keys", body, witness.app)
            if answer.status != 409 { keys.append(try #require(answer.json(Sobject.self).kid)) }
        case .deleteKey:
            let ways: [(HTTPRequest.Method, String)] = [
                (.delete, ""), (.post, "/scheduled_deletion"), (.post, "/destroy"), (.delete, "/private"),
            ]
            let (method, end) = try #require(ways.randomElement(using: &chance))
            let start = Timestamp.now.seconds
            guard try await kms.ask(method, path + end, as: administrator).status < 300 else { return }
            #expect(try await !kms.signs(kid, as: witness.app), comment)
            #expect(try await kms.stored(kid)?.scheduledDeletion?.date.seconds ?? 0 >= start + 7 * 86_400, comment)
            deletedKeys.insert(kid)
        case .restoreKey:
            guard try await kms.stored(kid) != nil else { return }
            try await recover(kid, kms)
        case .revokeKey:
            let answer = try await kms.ask(.post, path + "/revoke", #"{"code":"KeyCompromise"}"#, as: administrator)
            if answer.status == 204 { revokedKeys.insert(kid) }
        case .createApp: try await createApp(in: witness.app.group, kms)
        case .revokeApp: try await revokeApp(kms)
        case .backUp: backups.append(try backUp(directory))
        }
    }

    private func createApp(in group: String, _ kms: TestKMS) async throws {
        let body = #"{"name":"\#(newID())","add_groups":["\#(group)"]}"#
        let id = try await kms.ask(.post, "/sys/v1/apps", body, as: administrator).json(App.self).appID
        let answer = try await kms.ask(.get, "/sys/v1/apps/\(id)/credential", as: administrator)
        let secret = try #require(answer.json(AppCredentialResponse.self).credential.secret)
        let app = TestKMS.TestApp(id: id, group: group, authorization: "Basic " + base64("\(id):\(secret)".utf8))
        #expect(try await kms.signs(#require(witness).kid, as: app), comment)
        apps.append(app)
    }

    private func revokeApp(_ kms: TestKMS) async throws {
        guard let app = apps.randomElement(using: &chance) else { return }
        let ways: [(HTTPRequest.Method, String, String?)] = [
            (.delete, "", nil), (.patch, "", #"{"enabled":false}"#), (.post, "/reset_secret", "{}"),
        ]
        let (method, end, body) = try #require(ways.randomElement(using: &chance))
        guard try await kms.ask(method, "/sys/v1/apps/\(app.id)\(end)", body, as: administrator).status < 300 else {
            return
        }
        apps.removeAll { $0.id == app.id }
        revokedApps.append(app)
    }

    private func backUp(_ source: DataDirectory) throws -> String {
        try Backup(of: source, to: "\(directory.backups.path)-\(newID())").run().file
    }

    func restoreAnyBackup() throws {
        let index = Int.random(in: backups.indices, using: &chance)
        story.append("restore backup \(index)")
        keptData.append(try #require(try restore(backups[index])))
    }

    /// Returns where the replaced data is kept.
    private func restore(_ backup: String) throws -> String? {
        var restoration = Restoration(of: backup, to: directory, masterKey: .init())
        restoration.replaces = true
        return try restoration.run { Issue.record("\($0)") }.keptData
    }

    /// A key that is newer than a restored backup is in the data that the restore has kept.
    func recoverAllKeys() async throws {
        var missing = Set(keys)
        while true {
            try await serve { kms in
                for kid in missing {
                    guard try await kms.stored(kid) != nil else { continue }
                    try await recover(kid, kms)
                    missing.remove(kid)
                }
            }
            guard !missing.isEmpty, let kept = keptData.popLast() else { break }
            _ = try restore(backUp(DataDirectory(kept)))
        }
        #expect(missing.isEmpty && !revokedKeys.isEmpty && !revokedApps.isEmpty, comment)
    }

    private func recover(_ kid: String, _ kms: TestKMS) async throws {
        if try await kms.stored(kid)?.scheduledDeletion != nil {
            try await kms.ask(.delete, "/crypto/v1/keys/\(kid)/scheduled_deletion?name=\(kid)", as: administrator)
                .expect(200)
        }
        deletedKeys.remove(kid)
        let isRevoked = revokedKeys.contains(kid)
        #expect(try await kms.signs(kid, as: #require(witness).app) != isRevoked, comment)
        #expect(try await kms.stored(kid)?.state == (isRevoked ? .compromised : .active), comment)
    }

    func checkRevocations(_ kms: TestKMS) async throws {
        let witness = try #require(witness)
        #expect(try await kms.signs(witness.kid, as: witness.app), comment)
        for kid in revokedKeys { #expect(try await !kms.signs(kid, as: witness.app), comment) }
        for kid in keys {
            guard let key = try await kms.stored(kid) else { continue }
            #expect((key.scheduledDeletion != nil) == deletedKeys.contains(kid), comment)
        }
        // Each has its own address, so that no login delay hides a credential that works.
        for (index, app) in revokedApps.enumerated() {
            #expect(try await !kms.from("192.0.2.\(index + 1)").signs(witness.kid, as: app), comment)
        }
    }
}
