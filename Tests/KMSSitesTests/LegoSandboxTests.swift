// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSRenewal
import TestSupport
import Testing

/// lego's user gets copies, and cannot make root read or overwrite other files.
@Suite(.serialized)
struct LegoSandboxTests {
    private let folder: ConfigurationFolder
    private let sandbox: LegoSandbox

    init() throws {
        folder = try ConfigurationFolder()
        try PrivateFile.makeFolder(of: folder.path + "/lego/.")
        try folder.write("old", to: "lego/account.key")
        sandbox = try LegoSandbox(folder.path + "/lego", for: LegoUser(uid: geteuid(), gid: getegid()))
    }

    private func read(_ path: String) -> String? { try? String(contentsOfFile: path, encoding: .utf8) }

    @Test func onlyCertificatesAndTheRegistrationComeBack() throws {
        let secret = try folder.write("secret", to: "secret")
        let certificates = sandbox.directory + "/certificates"
        try PrivateFile.makeFolder(of: certificates + "/.")
        for path in [certificates + "/a.crt", sandbox.directory + "/account.key"] {
            try Data("new".utf8).write(to: URL(filePath: path))
        }
        try FileManager.default.createSymbolicLink(atPath: certificates + "/b.crt", withDestinationPath: secret)
        try sandbox.collect(accountFile: "account.json")
        #expect(read(folder.path + "/lego/certificates/a.crt") == "new")
        #expect(read(folder.path + "/lego/certificates/b.crt") == nil)
        #expect(read(folder.path + "/lego/account.key") == "old")
    }

    @Test func theNextOrderRemovesOnlyWhatAnInterruptedOneHasLeft() throws {
        let abandoned = "/tmp/kmsctl-lego-" + UUID().uuidString
        let foreign = "/tmp/kmsctl-lego-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: foreign) }
        for file in [abandoned + "/locked", foreign + "/notes"] {
            try PrivateFile.makeFolder(of: file)
            try Data().write(to: URL(filePath: file))
        }
        _ = try LegoSandbox(folder.path + "/lego", for: LegoUser(uid: geteuid(), gid: getegid()))
        #expect([abandoned, foreign, sandbox.directory].map(PrivateFile.exists) == [false, true, true])
    }

    @Test func legoGetsNoPathOfThePrivateFolder() throws {
        let script = try folder.write("script", to: "dns.sh")
        try #require(chmod(folder.path, 0o700) == 0)
        let options = try LegoOptions([], variables: ["EXEC_PATH": script])
        let entry = try sandbox.enter(["lego", "--path", folder.path + "/lego"], options)
        #expect(entry.command.contains("--no-new-privs") && entry.command.last == sandbox.directory)
        let copy = try #require(entry.variables["EXEC_PATH"])
        #expect(copy != script && read(copy) == "script")
    }
}
