// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSNginx
import TestSupport
import Testing

struct TransactionTests {
    private let server: FaultyServer
    private let nginx: LocalNginx
    private var web: SimulatedServer { server.web }

    init() throws {
        server = try FaultyServer(.joined)
        nginx = try server.nginx()
        try server.write("old", to: "a")
        try server.setMode(0o640, of: "a")
    }

    private func change(then verify: () throws -> Void = {}) throws {
        try Transaction.run(nginx) { transaction in
            try transaction.write(Array("new".utf8), to: web.path("a"))
            try transaction.makeDirectory(web.path("folder"))
            try transaction.write([1], to: web.path("folder/secret"), mode: 0o600)
            try transaction.move(web.path("www.key"), to: web.path("moved"))
            try transaction.testAndReload(nginx)
            try verify()
        }
    }

    @Test func aChangeKeepsModesAndReloadsOnce() throws {
        try change()
        #expect(server.text(of: "a") == "new" && web.reloads == 1)
        #expect(try [server.mode(of: "a"), server.mode(of: "folder/secret")] == [0o640, 0o600])
    }

    @Test(arguments: [("configuration test", 0), ("did not reload", 0), ("after the change", 2)])
    func aFailureRestoresEveryFile(cause: String, reloads: Int) throws {
        let before = web.files
        server.failsTest = cause == "configuration test"
        web.rejectsReloads = cause == "did not reload"
        var handshakes = SiteHandshakes(nginx, blocks: [0])
        server.unusable = web.loaded
        #expect(failureMessage { try change { try handshakes.verify(nginx) } }.contains(cause))
        #expect(
            web.files == before && web.reloads == reloads && !FileManager.default.fileExists(atPath: web.path("folder"))
        )
        #expect(try server.mode(of: "a") == 0o640)
    }

    @Test func aMoveOverwritesNoFile() throws {
        try server.write("another key", to: "moved")
        let before = web.files
        #expect(failureMessage { try change() }.hasPrefix("both") && web.files == before)
    }

    @Test func filesAreRemovedOnlyIfNginxPassesWithoutThem() throws {
        var before = web.files
        for (name, cause) in [("kms/www.pem", "fails without"), ("kms", "is a directory")] {
            #expect(
                failureMessage { try Transaction.remove([web.path("a"), web.path(name)], from: nginx) }.contains(cause))
            #expect(web.files == before)
        }
        try Transaction.remove([web.path("a")], from: nginx)
        before["a"] = nil
        #expect(web.files == before)
    }

    @Test func anEditOverwritesNoLaterChange() throws {
        var editor = ConfigurationEditor(nginx.configuration.contents)
        editor.insert("user a;", before: nginx.configuration.directives[0])
        try server.replace("events", with: "user b; events")
        let before = web.files
        #expect(failureMessage { try Transaction.run(nginx, editor.apply) }.contains("has changed since"))
        #expect(web.files == before)
    }
}
