import Foundation
import KMSSupport
import Testing

/// The same password, as editors and shells write it.
@Suite struct SecretTextTests {
    private static let word = "Grüße für 5 €"

    private func read(_ bytes: some Sequence<UInt8>) throws -> SecretText { try SecretText(Secret(Array(bytes))) }

    @Test("what is typed is what is read", arguments: ["", "\n", "\r\n", "\n\n", "\r", "\n \t\n"])
    func lineEnds(end: String) throws { #expect(try read((Self.word + end).utf8).secret.text == Self.word) }

    @Test("white space is kept")
    func kept() throws { #expect(try read(" a b\t\u{1F511} \n".utf8).secret.text == " a b\t\u{1F511} ") }

    @Test("what nobody could type is refused")
    func refused() {
        for (bytes, expected) in [
            ([], SecretTextError.empty), (Array("\r\n\n".utf8), .empty), (Array("one\ntwo\n".utf8), .severalLines),
            (Array("one\u{1B}[A".utf8), .noWord), ([0, 1, 2], .notUTF8(hasNUL: true)),
            ([0x61, 0x81], .notUTF8(hasNUL: false)),
        ] as [([UInt8], SecretTextError)] {
            #expect(throws: expected) { try read(bytes) }
        }
    }

    @Test("what earlier versions took a file for comes after the text")
    func readings() {
        func readings(_ bytes: [UInt8]) -> [[UInt8]] {
            var found: [Secret] = []
            try? GivenFile.saved(bytes) { found = SecretText.readings(of: &$0).readings }
            return found.map { $0.withBytes { Array($0) } }
        }
        let plain = Array("password".utf8)
        #expect(readings(plain + [0x0D, 0x0A]) == [plain])
        #expect(readings(plain + [0x0A, 0x0A]) == [plain, plain + [0x0A]])
        #expect(readings([0xEF, 0xBB, 0xBF] + plain + [0x0A]) == [plain, [0xEF, 0xBB, 0xBF] + plain])
        #expect(readings([0x61, 0x0A, 0x62, 0x0A]) == [[0x61, 0x0A, 0x62]])
        #expect(readings([0x0A]).isEmpty)
    }

    @Test("marks that a word processor makes are noticed, and are part of the secret")
    func typographicMarks() throws {
        for line in ["“Geheim”", "„Geheim“", "«Geheim»", "‚Geheim‘", "Geheim\u{A0}", "\u{A0} 'Geheim'"] {
            let text = try read(line.utf8)
            #expect(text.secret.text == line && text.hasWrapping)
            #expect(SecretText.readings(of: Secret(line), bytes: Secret(line)).last?.text == "Geheim")
        }
        for line in ["“", "”“", "Geheim”", "“Geheim\""] { #expect(try !read(line.utf8).hasWrapping) }
    }

    @Test(
        "what is wrapped around a password counts, is noticed, and is left out at the last try",
        arguments: [" word", "word\t", "\"word\"", "'word' "])
    func wrapping(line: String) throws {
        let text = try read((line + "\n").utf8)
        #expect(text.secret.text == line && text.hasWrapping)
        #expect(SecretText.readings(of: Secret(line), bytes: Secret(line)).map(\.text) == [line, "word"])
        #expect(
            try !read("two words".utf8).hasWrapping && !read("\"".utf8).hasWrapping && !read("'a\"".utf8).hasWrapping)
    }

    @Test(
        "an API key is one word, whatever stands between its characters and around them",
        arguments: [
            "a1+/b2==", " a1+/b2==\n", "a1+/\r\nb2==\r\n", "a1+/\rb2==", "\"a1+/b2==\"", "'a1+/b2=='\n", "`a1+/b2==`",
            "\u{201C}a1+/b2==\u{201D}", "\u{FEFF}a1+/b2==", "a1+/\u{200B}b2==\u{A0}", "\t a1+/ b2== \n\n",
        ])
    func word(text: String) throws {
        #expect(try SecretText.word(Secret(text)).text == "a1+/b2==")
    }

    @Test("what is no word is refused")
    func noWord() {
        for (text, expected) in [
            ("", SecretTextError.empty), (" \n\u{FEFF}", .empty), ("\"\"", .empty), ("a\u{1B}[A", .noWord),
            ("ab\u{0}", .notUTF8(hasNUL: true)),
        ] as [(String, SecretTextError)] {
            #expect(throws: expected) { try SecretText.word(Secret(text)) }
        }
        #expect(throws: SecretTextError.notUTF8(hasNUL: false)) { try SecretText.word(Secret([0x61, 0xFC])) }
    }

    @Test(arguments: [
        ("anna:two  words\r\n", "anna:two  words"), ("\" anna : two words \"", "anna:two words"),
        ("anna: secret ", "anna:secret"), ("role:wrapped\n  secret\n", "role:wrappedsecret"), ("api key", "apikey"),
        ("anna:a b\r\nHost: c", "anna:abHost:c"),
    ])
    func onlyAPasswordKeepsItsSpaces(text: String, expected: String) throws {
        #expect(try SecretText.credential(Secret(text)).text == expected)
    }

    @Test("what is within a word stays", arguments: ["it's", "a=b", "gr\u{FC}n", "\"a"])
    func kept(word: String) throws { #expect(try SecretText.word(Secret(word)).text == word) }
}
