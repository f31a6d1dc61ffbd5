// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSSupport
import Testing

@Suite("Secrets are not printed")
struct RedactionTests {
    private static let token = "c2VjcmV0S2V5MTIzNDU2Nzg5MEFiQ2RFZkdo"
    private static let keys = [
        token, "/" + token, token + ".pem", String(repeating: "0f", count: 16), "{\"a\": 1}", "one\ntwo",
        "-----BEGIN PRIVATE KEY----- x",
    ]

    @Test func aSecretHidesItsValue() {
        let secret = Secret("canary")
        var text = "\(secret) \(String(reflecting: secret)) \([secret])"
        #expect(text == "<redacted> <redacted> [<redacted>]")
        dump(secret, to: &text)
        #expect(!text.contains("storage"))
    }

    @Test func secretsAreEqualOnlyInEveryByte() {
        #expect(["abc", "xbc", "axc", "abx", "ab", "abcd", ""].filter { Secret($0) == Secret("abc") } == ["abc"])
    }

    @Test func aBufferIsWipedOnceItIsCopied() {
        var bytes = Array("canary".utf8)
        #expect(Secret(copying: &bytes).text == "canary")
        #expect(bytes == [0, 0, 0, 0, 0, 0])
    }

    @Test(arguments: keys)
    func aKeyIsHiddenEverywhere(key: String) {
        let shown = [Redaction.path(key), Redaction.value(key), Redaction.variable(key)]
        #expect(shown.allSatisfy { $0.hasPrefix("(hidden") } && Redaction.isMisplacedSecret(key))
        #expect(Redaction.usageError("Unexpected argument '\(key)'", arguments: ["x", key]).hasPrefix("Argument 2 "))
    }

    @Test func onlyAClearPathOrNameIsPrinted() {
        let paths = ["/etc/no-such-file", "/missing/folder", "missing.pem", "~/missing", "-"]
        #expect(paths.map { Redaction.path($0) } == paths)
        #expect(["xylograph", "two words", "9182736450", "/Xy9"].filter { Redaction.isPath($0) }.isEmpty)
        #expect(["API_KEY", "xylograph", "9182736450"].filter { Redaction.variable($0) == $0 } == ["API_KEY"])
    }

    @Test func theRestOfAnUnquotedPassphraseIsHidden() {
        let message = "Unexpected argument 'zephyrs'"
        let hidden = Redaction.usageError(message, arguments: ["--password-file", "quixotic", "zephyrs"])
        #expect(hidden.hasPrefix("Argument 3 ") && !hidden.contains("zephyrs"))
        #expect(Redaction.usageError(message, arguments: ["--password-file", "a.txt", "zephyrs"]) == message)
    }

    @Test func everyOccurrenceIsReplaced() {
        #expect(Redaction.replacing("key", in: "key, a key.", with: "*") == "*, a *.")
        #expect(Redaction.replacing("", in: "text", with: "*") == "text")
    }

    @Test func aKeyIsHiddenAsTheValueOfAnOptionAndWhenItIsCut() {
        for argument in ["--key=" + Self.token, "-" + Self.token] {
            let message = Redaction.usageError("Unknown '\(Self.token.prefix(10))'", arguments: [argument])
            #expect(message.hasPrefix("Argument 1 "))
        }
    }

    @Test func aPrivateKeyIsToldFromAPublicOne() {
        let labels = ["PRIVATE KEY", "EC PRIVATE KEY", "PUBLIC KEY", "CERTIFICATE"]
        #expect(labels.map { Redaction.hasPrivateKey("x\n-----BEGIN \($0)-----") } == [true, true, false, false])
    }

    @Test func aFolderDoesNotMakeAPasswordAPath() {
        #expect(Redaction.path("xylograph", in: "/etc/") == Redaction.hiddenPath)
        #expect(Redaction.path("/etc/" + Self.token) == Redaction.hiddenPath)
        #expect(Redaction.path("missing.pem", in: "/etc/") == "/etc/missing.pem")
    }
}
