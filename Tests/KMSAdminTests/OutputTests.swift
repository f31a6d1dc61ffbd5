// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSSupport
import TestSupport
import Testing

struct OutputTests {
    @Test(arguments: ["\u{1B}", "\r", "\n", "\u{7F}", "\u{9B}", "\u{202E}", "\u{2066}"])
    func noControlCharacterReachesTheTerminal(control: String) throws {
        let name = "a\(control)é"
        var table = Table("NAME")
        table.add(name)
        let texts = [Output.printable(name), table.text(empty: ""), Table.list([("Name", name)])]
        #expect(texts == ["a é", "NAME\na é", "Name  a é"])
        #expect(try Output.compact([name]).hasPrefix("[\"a\\"))
    }

    @Test(arguments: [("www-1.key", "www-1.key"), ("$(id)", "'$(id)'"), ("a;b", "'a;b'"), ("it's", #"'it'\''s'"#)])
    func aNameInASuggestedCommandIsOneWord(name: String, word: String) { #expect(name.shellWord == word) }

    private static let secrets = [
        "hunter2", "correct horse", APIKey.text(app: "0f8fad5b-d9cb-469f-a165-70867728950e", secret: "s3cr3t"),
        "hvs.CAESIJ7x9Qm2Lk4Tz8Vb1Nc5Rd3Wf6Yh", "-----BEGIN PRIVATE KEY-----\nMIGH",
    ]

    @Test(arguments: secrets)
    func aSecretInPlaceOfItsPathIsHidden(secret: String) {
        expect(refusal: "password (hidden: ") { try SecretInput.file(secret, what: "the password") }
        expect(refusal: "key (hidden: ") { try KeyFileInput.read(secret, what: "the key", remedy: "") }
        expect(refusal: "read (hidden: ") { try KeyFileKind(path: secret) }
        expect(refusal: "key (hidden: ") { try APIKey.file(secret) }
    }

    @Test func aMistypedPathIsShown() throws {
        let folder = try ConfigurationFolder()
        expect(refusal: folder.path + "/pasword") { try SecretInput.file(folder.path + "/pasword", what: "it") }
    }

    @Test func onlyAnAPIKeyIsTakenForOne() throws {
        let folder = try ConfigurationFolder()
        #expect(try APIKey.file(folder.write(Self.secrets[2] + "\n")).text == Self.secrets[2])
        expect(refusal: "holds no API key") { try APIKey.file(folder.write("hunter2\n")) }
        expect(refusal: "holds no API key") { try APIKey.variable("hunter2", for: []) }
        expect(refusal: "holds no API key") { try APIKey.argument(Secret("hunter2"), for: []) }
    }

    @Test(arguments: [#"{"user_password":"hunter2"}"#, #"{"obj_type":"EC","value":"hunter2"}"#, "hunter2"])
    func theSuggestedApprovalRequestHasNoSecret(body: String) {
        let remedy = ApprovalHint.remedy(method: "PUT", path: "/crypto/v1/keys", body: Array(body.utf8))
        #expect(remedy.contains("--body FILE") && !remedy.contains("hunter2"))
    }
}
