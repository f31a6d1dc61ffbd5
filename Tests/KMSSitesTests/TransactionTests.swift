// SPDX-License-Identifier: Apache-2.0
import CProcess
import CommandSupport
import Foundation
import KMSNginx
import KMSServing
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

    /// The owner, group and mode of a file, and the values of an extended attribute and of its ACL.
    private func attributes(of name: String) -> [[UInt32]] {
        var status = stat()
        stat(web.path(name), &status)
        let values = ["user.note", "system.posix_acl_access"].map { attribute in
            var value = [UInt32](repeating: 0, count: 16)
            _ = getxattr(web.path(name), attribute, &value, 64)
            return value
        }
        return [[status.st_uid, status.st_gid, status.st_mode]] + values
    }

    @Test(arguments: [mode_t(0o604), 0o2750])
    func aReplacedFileKeepsItsOwnerAndAttributes(mode: mode_t) throws {
        let file = web.path("a")
        _ = setxattr(file, "user.note", "kept", 4, 0)
        // The directory's default ACL would let the user 1 read each new file.
        let acl: [UInt32] = [2, 0x6_0001, .max, 0x4_0002, 1, 0x4_0004, .max, 0x4_0010, .max, 0x20, .max]
        _ = setxattr(web.path(""), "system.posix_acl_default", acl, acl.count * 4, 0)
        // Only root can give a file away. Another user can choose among its groups.
        var groups = [gid_t](repeating: getegid(), count: 256)
        _ = getgroups(256, &groups)
        if chown(file, 1, 2) != 0 { chown(file, geteuid(), groups.first { $0 != getegid() } ?? getegid()) }
        chmod(file, mode)
        let before = attributes(of: "a")
        let transaction = Transaction(nginx.server)
        try transaction.write([1], to: file)
        #expect(attributes(of: "a") == before)
        try transaction.rollBack()
        #expect(attributes(of: "a") == before && server.text(of: "a") == "old")
        try transaction.stage([2], in: file)
        #expect(attributes(of: "a") == before && attributes(of: "a.previous") == before)
    }

    @Test func aSecondStagingKeepsTheFirstBackup() throws {
        let transaction = Transaction(nginx.server)
        for byte in [UInt8(1), 2] { try transaction.stage([byte], in: web.path("a")) }
        #expect(server.text(of: "a.previous") == "old")
    }

    @Test func aLinkStaysALink() throws {
        symlink("a", web.path("link"))
        try FileTransaction().write(Array("new".utf8), to: web.path("link"))
        #expect(server.text(of: "a") == "new")
    }

    @Test func aFailedRollbackKeepsTheFilesThatCameEarlier() throws {
        let message = failureMessage {
            try Transaction.run(nginx) { transaction in
                try transaction.write(Array("needed".utf8), to: web.path("b"))
                transaction.onFailure { throw CommandFailure(.input, "second") }
                throw CommandFailure(.input, "first")
            }
        }
        #expect(message == "first; the rollback failed too: second" && server.text(of: "b") == "needed")
    }
}
