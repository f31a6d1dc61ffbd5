// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSSupport
import Testing

struct AWSTokenAnswerTests {
    private static let fields =
        "<AccessKeyId>ASIA1</AccessKeyId><SecretAccessKey>s</SecretAccessKey>"
        + "<Expiration>1970-01-02T00:00:01.999Z</Expiration>"

    private static func document(_ fields: String = AWSTokenAnswerTests.fields, action: String = "AssumeRole") -> String
    {
        "<\(action)Response xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\"><\(action)Result><Credentials>"
            + "\(fields)</Credentials></\(action)Result></\(action)Response>"
    }

    private func read(_ text: String) -> AWSTokenAnswer? { AWSTokenAnswer(Array(text.utf8)) }

    @Test(
        arguments: [
            document(), document(action: "AssumeRoleWithWebIdentity"),
            "\u{FEFF}<?xml version=\"1.0\"?>\r\n<!-- <a> -->" + document() + "\n",
            document(fields + "<SessionToken />"),
            document(fields + "<Other a = '>' b=\"'\"><AccessKeyId>X</AccessKeyId></Other >"),
            document(
                "<s:AccessKeyId xmlns:s='a'>\n  ASIA1\n</s:AccessKeyId><SecretAccessKey><![CDATA[s]]></SecretAccessKey>"
                    + "<Expiration>1970-01-02T00:00:01+00:00</Expiration>"),
        ] as [String])
    func credentials(text: String) {
        #expect(read(text) == .credentials(id: "ASIA1", secret: Secret("s"), token: nil, end: 86_401))
    }

    @Test func error() {
        let text = "<ErrorResponse><Error><Code>C</Code><Message>&lt;&apos;&quot;&gt;</Message></Error></ErrorResponse>"
        #expect(read(text) == .error(code: "C", message: "<'\">"))
    }

    @Test(
        arguments: [
            "", "{}", "<html><body>It works</body></html>", "<!DOCTYPE a>" + document(), document() + "<a/>",
            document() + "x", document(""), document(fields + fields), document(action: "Other"),
            document(fields + "<a></b>"), document(fields + "<a b/>"), document(fields + "<a>&b;</a>"),
            document(fields + "<a>&#xD800;</a>"), document(fields + "<a>&#99999999999;</a>"),
            document(fields + "<a>&#0;</a>"), document(fields + "<a>\0</a>"),
            document(fields + String(repeating: "<a>", count: 9) + String(repeating: "</a>", count: 9)),
        ] as [String])
    func refused(text: String) { #expect(read(text) == nil) }

    @Test func sizeLimit() {
        let longest = Self.document() + String(repeating: " ", count: 65_536 - Self.document().utf8.count)
        #expect(read(longest) != nil && read(longest + " ") == nil)
    }

    /// A token survives any escaping, a document that is cut short is refused, and damage does not trap.
    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func generated(seed: UInt64) {
        var state = seed
        func next(_ limit: Int) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(state >> 33) % limit
        }
        let alphabet = Array("aZ09+/=<>&;#\"'!?-[]é𝄞".unicodeScalars)
        for _ in 0..<100 {
            let scalars = (0...next(40)).map { _ in alphabet[next(alphabet.count)] }
            let escaped = scalars.map { scalar -> String in
                let forms = ["&#\(scalar.value);", "&#x\(String(scalar.value, radix: 16));", String(scalar)]
                return forms[next(scalar == "<" || scalar == "&" ? 2 : 3)]
            }
            var bytes = Array(Self.document(Self.fields + "<SessionToken>\(escaped.joined())</SessionToken>").utf8)
            let token = Secret(scalars.map { String($0) }.joined())
            #expect(AWSTokenAnswer(bytes) == .credentials(id: "ASIA1", secret: Secret("s"), token: token, end: 86_401))
            #expect(AWSTokenAnswer(Array(bytes.prefix(next(bytes.count)))) == nil)
            for _ in 0..<5 {
                bytes[next(bytes.count)] = next(2) == 0 ? UInt8(next(256)) : bytes[next(bytes.count)]
                _ = AWSTokenAnswer(bytes)
            }
        }
    }
}
