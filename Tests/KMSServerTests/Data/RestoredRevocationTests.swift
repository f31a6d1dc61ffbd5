// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import GRDB
import HTTPTypes
import KMSMaintenance
import KMSModel
import KMSServer
import KMSStore
import KMSSupport
import Testing

@Suite("Revocations after a restore")
struct RestoredRevocationTests {
    /// A KMS with an app and a key, and a backup of both.
    private struct Stage {
        let directory: DataDirectory
        let backup: String
        let app: TestKMS.TestApp
        let kid: String

        func change(_ method: HTTPRequest.Method, _ path: String, _ body: String? = nil) async throws {
            try await TestKMS.run(on: directory) { kms in
                let path = path.replacing("APP", with: app.id).replacing("KID", with: kid)
                let answer = try await kms.ask(
                    method, path, body?.replacing("GROUP", with: app.group), as: kms.administrator())
                #expect(answer.status < 300, "\(answer.text)")
            }
        }

        @discardableResult
        func restore(_ adjust: (inout Restoration) -> Void = { _ in }) throws -> Restoration.Result {
            var restoration = Restoration(of: backup, to: directory, masterKey: .init())
            restoration.replaces = true
            adjust(&restoration)
            return try restoration.run { Issue.record("\($0)") }
        }

        func signs() async throws -> Bool {
            var signs = false
            try await TestKMS.run(on: directory) { signs = try await $0.signs(kid, as: app) }
            return signs
        }
    }

    private static func run(_ body: (Stage) async throws -> Void) async throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        var stage: Stage?
        try await TestKMS.run(on: directory) { kms in
            let app = try await kms.app("web")
            let kid = try await kms.signingKey("k", app)
            stage = Stage(directory: directory, backup: try Backup(of: directory).run().file, app: app, kid: kid)
        }
        try await body(#require(stage))
    }

    @Test(
        "each kind is repeated and listed",
        arguments: [
            (HTTPRequest.Method.delete, "/sys/v1/apps/APP", nil as String?, #"app "web": deleted"#),
            (.patch, "/sys/v1/apps/APP", #"{"enabled":false}"#, #"app "web": disabled"#),
            (.post, "/sys/v1/apps/APP/reset_secret", "{}", #"app "web": its later credential"#),
            (.patch, "/sys/v1/apps/APP", #"{"mod_groups":{"GROUP":["VERIFY"]}}"#, #"app "web": fewer permissions"#),
            (
                .patch, "/sys/v1/apps/APP", #"{"ip_address_policy":{"whitelist":["192.0.2.1"]}}"#,
                #"app "web": its later addresses"#
            ),
            (.post, "/crypto/v1/keys/KID/revoke", #"{"code":"KeyCompromise"}"#, #"key "k": revoked"#),
            (.delete, "/crypto/v1/keys/KID", nil, #"key "k": deleted"#),
            (.patch, "/crypto/v1/keys/KID", #"{"enabled":false}"#, #"key "k": disabled"#),
            (.patch, "/crypto/v1/keys/KID", #"{"key_ops":["VERIFY"]}"#, #"key "k": fewer operations"#),
        ])
    func kinds(method: HTTPRequest.Method, path: String, body: String?, line: String) async throws {
        try await Self.run { stage in
            try await stage.change(method, path, body)
            #expect(try stage.restore().revocations == [line])
            #expect(try await !stage.signs())
            #expect(try Verification.run(stage.directory, masterKey: .init()) { _ in }.findings == 0)
        }
    }

    @Test("an approval that was used after the backup does not count again")
    func usedApproval() async throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        var request = ""
        try await TestKMS.run(on: directory) { kms in
            let board = try await Board(kms, required: 1)
            request = try await board.file()
            #expect(try await board.vote(request, as: board.first.authorization) == "APPROVED")
            _ = try Backup(of: directory).run()
            try await board.change(.post, request + "/result").expect(200)
        }
        try directory.restore()
        try await TestKMS.run(on: directory) { kms in
            let restored = try await kms.ask(.get, "/sys/v1/" + request, as: kms.administrator())
            #expect(try restored.json(Board.Request.self).status == "PENDING")
        }
    }

    @Test(
        "a deleted or erased key comes back as deleted, and can be recovered unless it was revoked",
        arguments: [(HTTPRequest.Method.delete, ""), (.delete, "/private"), (.post, "/destroy")].flatMap { way in
            ["", "?now=true"].map { (way.0, way.1 + $0) }
        }, [false, true])
    func deletions(way: (HTTPRequest.Method, String), isRevoked: Bool) async throws {
        try await Self.run { stage in
            if isRevoked { try await stage.change(.post, "/crypto/v1/keys/KID/revoke", #"{"code":"KeyCompromise"}"#) }
            try await stage.change(way.0, "/crypto/v1/keys/KID" + way.1)
            stage.directory.files.remove()
            let start = Timestamp.now.seconds
            #expect(try stage.restore().deletions.map { $0.date.seconds >= start + 7 * 86_400 } == [true])
            #expect(try await !stage.signs())
            try await stage.change(.delete, "/crypto/v1/keys/KID/scheduled_deletion")
            #expect(try await stage.signs() != isRevoked)
        }
    }

    @Test("a key that was restored after the backup stays restored, under its later name")
    func rescue() async throws {
        try await Self.run { stage in
            try await stage.change(.delete, "/crypto/v1/keys/KID")
            let backup = try stage.directory.backUp().file
            try await stage.change(.delete, "/crypto/v1/keys/KID/scheduled_deletion?name=rescued")
            stage.directory.files.remove()
            let result = try stage.restore { $0.file = backup }
            #expect(result.revocations == [#"key "k": restored as "rescued""#] && result.deletions.isEmpty)
            #expect(try await stage.signs())
        }
    }

    @Test("a line that a full disk has cut short fails the test as it would the restore, until kmsd repairs the file")
    func fragment() async throws {
        try await Self.run { stage in
            let file = try stage.directory.revocationFile
            try file.write(#require(file.content) + "\n0123abc".utf8)
            expectFailure(.data, "a revocation may be missing") { try stage.directory.testBackup() }
            try await stage.change(.delete, "/sys/v1/apps/APP")
            try stage.directory.testBackup()
            stage.directory.files.remove()
            #expect(try stage.restore().revocations == [#"app "web": deleted"#])
        }
    }

    @Test("a server repeats those that it could not read at its start")
    func lateReplay() async throws {
        try await Self.run { stage in
            let copy = stage.directory.path + "-copy"
            try FileManager.default.copyItem(atPath: stage.directory.path, toPath: copy)
            try await stage.change(.delete, "/sys/v1/apps/APP")
            stage.directory.files.remove()
            try FileManager.default.moveItem(atPath: copy, toPath: stage.directory.path)
            let file = try stage.directory.revocationFile
            let content = try #require(file.content)
            file.remove()
            try await TestKMS.run(on: stage.directory) { kms in
                #expect(try await kms.signs(stage.kid, as: stage.app))
                try file.write(content)
                // On a slow machine, one exchange does not wait for the file.
                for _ in 0..<600 {
                    await kms.core.backups.exchangeRevocations(with: kms.core)
                    guard try await kms.signs(stage.kid, as: stage.app) else { break }
                    try await Task.sleep(for: .milliseconds(100))
                }
                #expect(try await !kms.signs(stage.kid, as: stage.app))
            }
        }
    }

    @Test(
        "either the old data or the file beside the backups is enough, and a damaged line is reported",
        arguments: [true, false])
    func sources(losesData: Bool) async throws {
        try await Self.run { stage in
            try await stage.change(.delete, "/sys/v1/apps/APP")
            let folder = TestFile(stage.directory.backups.path)
            let file = folder[try #require(folder.names.first { $0.hasPrefix("revocations-") })]
            if losesData {
                stage.directory.files.remove()
            } else {
                try file.write(
                    String(decoding: #require(file.content), as: UTF8.self).replacing("app", with: "key").utf8)
            }
            let result = try stage.restore()
            #expect(
                result.revocations.count == 1 && result.gaps.isEmpty == losesData
                    && (result.keptData == nil) == losesData)
            #expect(try await !stage.signs())
        }
    }

    @Test func aDamagedRecordWithoutTheOldDataIsRefused() async throws {
        try await Self.run { stage in
            try await stage.change(.delete, "/sys/v1/apps/APP")
            let folder = TestFile(stage.directory.backups.path)
            let file = folder[try #require(folder.names.first { $0.hasPrefix("revocations-") })]
            try file.write(String(decoding: #require(file.content), as: UTF8.self).replacing("app", with: "key").utf8)
            stage.directory.files.remove()
            let error = #expect(throws: StartError.self) { try stage.restore() }
            #expect("\(String(describing: error))".contains("--accept-missing-revocations"))
        }
    }

    @Test("a start repeats them in an older copy of the data directory")
    func olderCopy() async throws {
        try await Self.run { stage in
            let copy = stage.directory.path + "-before"
            try FileManager.default.copyItem(atPath: stage.directory.path, toPath: copy)
            try await stage.change(.delete, "/sys/v1/apps/APP")
            stage.directory.files.remove()
            try FileManager.default.moveItem(atPath: copy, toPath: stage.directory.path)
            #expect(try await !stage.signs())
        }
    }

    @Test("what was taken back, or is ignored on purpose, is not repeated, and nothing is granted")
    func notRepeated() async throws {
        try await Self.run { stage in
            for isEnabled in [false, true] {
                try await stage.change(.patch, "/sys/v1/apps/APP", #"{"enabled":\#(isEnabled)}"#)
            }
            try await stage.change(
                .patch, "/crypto/v1/keys/KID", #"{"key_ops":["SIGN","VERIFY","AGREEKEY","APPMANAGEABLE"]}"#)
            try await stage.change(.post, "/crypto/v1/keys/KID/destroy")
            try await stage.change(.delete, "/crypto/v1/keys/KID/scheduled_deletion")
            #expect(try !stage.restore().revocations.contains { $0.hasPrefix("app") })
            #expect(try await stage.signs())
            try await stage.change(.delete, "/sys/v1/apps/APP")
            #expect(try stage.restore { $0.replaysRevocations = false }.revocations.contains(#"app "web": deleted"#))
            #expect(try await stage.signs())
        }
    }

    @Test(
        "a replaced password, TLS key and master key stay replaced, whichever master key is given",
        arguments: [true, false])
    func commands(givesOldKey: Bool) async throws {
        try await Self.run { stage in
            let directory = stage.directory
            let old = try #require(directory.keyFile.content)
            for _ in 0..<2 { _ = try MasterKeyRotation(directory, from: .init()) { _ in .file }.run() }
            let new = directory.keyFile.content
            _ = try CredentialReset(of: nil, in: directory, masterKey: .init()).setPassword(nil)
            directory.unlock()
            _ = try TLSKeyRotation.run(in: directory, masterKey: .init())
            directory.files.remove()
            #expect(try directory.filesWithKey(old).isEmpty)
            let result = try stage.restore { if givesOldKey { $0.masterKey = .init(variable: Secret(old)) } }
            #expect(result.revocations == [#"user "admin@localhost": the later password"#, "kmsd's TLS key: replaced"])
            #expect(result.isResealed && directory.keyFile.content == new)
            #expect(try await stage.signs())
            #expect(
                try Restoration(
                    of: Backup(of: directory).run().file, to: DataDirectory(directory.path + "-before"),
                    masterKey: .init(file: directory.keyFile.path)
                ).run { _ in }.isAuthenticated)
        }
    }

    @Test("a backup's only administrator, whom a later one has removed, is locked out")
    func lastAdministrator() async throws {
        try await Self.run { stage in
            let store = try DataStore.open(stage.directory, masterKey: .init())
            try store.change(tell: { Issue.record("\($0)") }) { db in
                let first = try #require(try UserStore.find(email: "admin@localhost", in: db))
                var second = first
                (second.id, second.email) = (newID(), "second@localhost")
                try UserStore.insert(second, in: db)
                try UserStore.removeMember(first, in: db)
            }
            try store.pool.close()
            #expect(
                try stage.restore().revocations == [
                    #"user "admin@localhost": locked out until you run kmsd reset-password"#
                ])
            try await TestKMS.run(on: stage.directory) { kms in
                let basic = "Basic " + base64("admin@localhost:\(TestKMS.password)".utf8)
                try await kms.ask(.post, "/sys/v1/session/auth", as: basic).expect(401)
            }
        }
    }

    @Test("a restore replaces data only with --replace, only while no server has it, and keeps it")
    func replacing() async throws {
        try await Self.run { stage in
            expectFailure(.cannotCreate, "--replace") { try stage.restore { $0.replaces = false } }
            let lock = try stage.directory.lock()
            expectFailure(.unavailable, "already running") { try stage.restore() }
            lock.release()
            let kept = try [stage.restore(), stage.restore()].compactMap(\.keptData)
            #expect(kept == ["-before", "-before-2"].map { stage.directory.path + $0 })
            for path in kept {
                #expect(try Verification.run(DataDirectory(path), masterKey: .init()) { _ in }.objects == 1)
            }
        }
    }
}
