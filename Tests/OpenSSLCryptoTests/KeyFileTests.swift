import COpenSSL
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// What is damaged is said to be, and not passed over as if it were text.
@Suite("Files of keys and certificates")
struct KeyFileTests {
    static let begin = "-----BEGIN PUBLIC KEY-----\n"
    static let end = "-----END PUBLIC KEY-----\n"
    static let content = "MCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=\n"
    static let block = begin + content + end

    private static func read(_ text: String) throws -> KeyFile {
        try KeyFile(Secret(text), in: try TestContext.get())
    }

    static let damaged: [(String, String)] = [
        ("no matching END line", begin + content),
        ("nothing but BEGIN", begin),
        ("cut in the END line", begin + content + "-----END PUBLIC KEY---"),
        ("END of another label", begin + content + "-----END PRIVATE KEY-----\n"),
        ("no END line before another block", begin + content + block),
        ("cut after a whole block", block + begin + content),
        ("no BEGIN line", content + end),
        ("no BEGIN line after a whole block", block + content + end),
        ("cut in the BEGIN line", "-----BEGIN PUBLIC KEY--\n" + content + end),
        ("BEGIN line without its beginning", "--BEGIN PUBLIC KEY-----\n" + content + end),
        ("no base64", begin + "M!" + content.dropFirst(2) + end),
        ("base64 that is too short", begin + content.dropLast(3) + "\n" + end),
        ("base64 without its last group", begin + content.dropLast(5) + "\n" + end),
        ("another thing than BEGIN says", begin + "AAAA\n" + end),
        ("nothing between", begin + end),
    ]

    @Test("a damaged block is an error", arguments: damaged)
    func damagedBlock(_ what: String, _ text: String) throws {
        ERR_clear_error()
        #expect(throws: KeyFileError.self, "\(what)") { try Self.read(text) }
        #expect(ERR_peek_error() == 0, "\(what) left an error")
    }

    @Test("the error names the block and what is wrong with it")
    func message() throws {
        func message(_ text: String) -> String? {
            do {
                _ = try Self.read(text)
                return nil
            } catch {
                return "\(error)"
            }
        }
        #expect(message(Self.block + Self.begin) == "is damaged: PEM block 2 has no matching END line")
        #expect(
            message(Self.begin + "A!AA\n" + Self.end)
                == "is damaged: PEM block 1 is not base64 between BEGIN and END, or is cut off")
        #expect(message(Self.content + Self.end)?.contains("lacks its BEGIN line") == true)
        #expect(message("  \r\n") == "is empty")
        #expect(message("no PEM -- at all, to the END of it\n")?.contains("no certificate or key") == true)
    }

    static let whole: [(String, Int)] = [
        (block, 1), (String(block.dropLast()), 1), (block.replacing("\n", with: "\r\n"), 1),
        (block.replacing("\n", with: "\\n"), 1), (content, 1), (block.replacing("\n", with: ""), 1),
        ("Subject: a\n" + block + "\nSubject: b\n-- the BEGIN and the END --\n" + block + "text after", 2),
        ("-----BEGIN FORWARDED MESSAGE-----\n--------\n" + block + "-----END FORWARDED MESSAGE-----\n", 1),
        ("-----BEGIN DH PARAMETERS-----\nMAYCAQUCAQI=\n-----END DH PARAMETERS-----\n" + block, 1),
    ]

    @Test("text before, between and after is passed over", arguments: whole)
    func wholeBlocks(_ text: String, _ count: Int) throws {
        let file = try Self.read(text)
        #expect(file.publicKeys.count == count && Set(file.publicKeys).count == 1 && !file.isLocked)
    }

    @Test("an error of the caller's in the queue does not count, and stays")
    func othersError() throws {
        ERR_clear_error()
        COpenSSL_put_error(9 << 23 | 102, "file", 1, "function", nil)
        #expect(try Self.read(Self.block).publicKeys.count == 1)
        #expect(throws: KeyFileError.self) { try Self.read(Self.begin + Self.end) }
        #expect(ERR_GET_REASON(ERR_get_error()) == 102)
        #expect(ERR_peek_error() == 0)
    }
}
