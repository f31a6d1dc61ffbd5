import Foundation
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// The forms in which people save keys and certificates. The integration tests give a few of them to each program.
@Suite("Forms of key files")
struct KeyFileFormTests {
    /// A way to save a PEM text.
    struct TextForm: Sendable, CustomTestStringConvertible {
        let testDescription: String
        let save: @Sendable (String) -> [UInt8]

        init(_ name: String, bytes: @escaping @Sendable (String) -> [UInt8]) { (testDescription, save) = (name, bytes) }

        init(_ name: String, _ change: @escaping @Sendable (String) -> String) {
            self.init(name, bytes: { Array(change($0).utf8) })
        }

        init(_ name: String, eachLine change: @escaping @Sendable (Substring) -> String) {
            self.init(name) { (pem: String) in pem.split(separator: "\n").map { change($0) + "\n" }.joined() }
        }
    }

    private static func base64(_ pem: String) -> [Substring] { pem.split(separator: "\n").dropFirst().dropLast() }

    private static func utf16(_ text: String, isBigEndian: Bool = false) -> [UInt8] {
        text.utf16.flatMap { unit -> [UInt8] in
            let bytes = [UInt8(unit & 0xFF), UInt8(unit >> 8)]
            return isBigEndian ? bytes.reversed() : bytes
        }
    }

    /// The output of `base64 -w WIDTH`.
    private static func encoded(_ bytes: some Sequence<UInt8>, width: Int = .max, lineEnd: String = "\n") -> String {
        var rest = Data(bytes).base64EncodedString()[...]
        var lines: [Substring] = []
        while !rest.isEmpty {
            lines.append(rest.prefix(width))
            rest = rest.dropFirst(width)
        }
        return lines.joined(separator: lineEnd)
    }

    static let textForms: [TextForm] = [
        TextForm("clean") { (pem: String) in pem },
        TextForm("indented", eachLine: { "    \($0)" }),
        TextForm("trailing spaces", eachLine: { "\($0)  " }),
        TextForm("blank lines between", eachLine: { "\($0)\n" }),
        TextForm("one line") { (pem: String) in pem.replacing("\n", with: " ") },
        TextForm("one line without spaces") { (pem: String) in pem.replacing("\n", with: "") },
        TextForm("escaped line ends") { (pem: String) in pem.replacing("\n", with: "\\n") },
        TextForm("JSON") { (pem: String) in
            #"{"other": 1, "value": "\#(pem.replacing("\n", with: "\\n"))"}"#
        },
        TextForm("a mail") { (pem: String) in
            "-----BEGIN FORWARDED MESSAGE-----\n----------\nHere it is:\n\(pem)-- \nMe\n"
        },
        TextForm("an export of PKCS #12") { (pem: String) in "Bag Attributes\n  friendlyName: x\n\(pem)trailing text\n"
        },
        TextForm("a comment in Windows-1252", bytes: { [0x23, 0xFC, 0x0A] + $0.utf8 }),
        TextForm("a block that is commented out") { (pem: String) in "# -----BEGIN CERTIFICATE-----\n# AA\n" + pem },
        TextForm("CR LF") { (pem: String) in pem.replacing("\n", with: "\r\n") },
        TextForm("CR") { (pem: String) in pem.replacing("\n", with: "\r") },
        TextForm("no last line end") { (pem: String) in String(pem.dropLast()) },
        TextForm("byte order mark") { (pem: String) in "\u{FEFF}\(pem)" },
        TextForm("UTF-16 with a mark", bytes: { utf16("\u{FEFF}\($0)") }),
        TextForm("UTF-16, big-endian", bytes: { utf16("\u{FEFF}\($0)", isBigEndian: true) }),
        TextForm("base64 without boundaries") { (pem: String) in base64(pem).joined() },
        TextForm("wrapped base64 without boundaries") { (pem: String) in base64(pem).joined(separator: "\n") + "\n" },
        TextForm("escaped CR LF in quotes") { (pem: String) in "\"" + pem.replacing("\n", with: "\\r\\n") + "\"" },
        TextForm("base64 of PEM") { (pem: String) in encoded(pem.utf8) },
        TextForm("wrapped base64 of PEM") { (pem: String) in encoded(pem.utf8, width: 76, lineEnd: "\r\n") },
        TextForm("base64 of PEM, as echo $KEY writes it") { (pem: String) in encoded(pem.utf8, width: 76, lineEnd: " ")
        },
        TextForm("base64 of PEM, twice") { (pem: String) in encoded(encoded(pem.utf8).utf8) },
    ]

    /// PEM files that `openssl` has made: an RSA key, its certificate, and an EC key.
    private static let samples = Result { () throws -> [String: [UInt8]] in
        let openssl = try Program()
        try openssl("req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/CN=a", "-keyout", "rsa", "-out", "cert")
        try openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-384", "-out", "ec")
        return ["rsa": try openssl.read("rsa"), "cert": try openssl.read("cert"), "ec": try openssl.read("ec")]
    }

    private static func sample(_ name: String) throws -> [UInt8] { try #require(try samples.get()[name]) }

    /// The output of an `openssl` command for a sample.
    private static func convert(_ name: String, _ command: String) throws -> [UInt8] {
        let openssl = try Program()
        try openssl.write(try sample(name), to: "in")
        return try openssl(command.split(separator: " ").map(String.init) + ["-in", "in"])
    }

    private static func read(_ bytes: [UInt8]) throws -> KeyFile {
        let path = NSTemporaryDirectory() + "key-file-" + UUID().uuidString
        try Data(bytes).write(to: URL(filePath: path))
        defer { unlink(path) }
        var file = try GivenFile(path: path)
        return try KeyFile(file.takeContent(), in: try TestContext.get())
    }

    /// The private keys of a file in PKCS #8, whatever form they had.
    private static func keys(_ file: KeyFile) throws -> [[UInt8]] {
        try file.privateKeys.map { try $0.pem(in: try TestContext.get()).bytes }
    }

    @Test("a key and a certificate are found in each form of their text", arguments: textForms)
    func text(_ form: TextForm) throws {
        let (key, certificate) = (try Self.sample("rsa"), try Self.sample("cert"))
        #expect(try Self.keys(try Self.read(form.save(String(decoding: key, as: UTF8.self)))) == [key])
        let found = try Self.read(form.save(String(decoding: certificate, as: UTF8.self))).certificates
        #expect(found == [try Self.convert("cert", "x509 -outform DER")])
    }

    @Test(
        "a private key is found in each encoding",
        arguments: [
            ("rsa", "rsa -traditional"), ("rsa", "rsa -traditional -outform DER"),
            ("rsa", "pkcs8 -topk8 -nocrypt -outform DER"), ("ec", "pkey"), ("ec", "ec"), ("ec", "ec -outform DER"),
        ])
    func privateKey(_ name: String, _ command: String) throws {
        #expect(try Self.keys(try Self.read(try Self.convert(name, command))) == [try Self.sample(name)])
    }

    @Test(
        "joined blocks are found with any separator", arguments: ["", " ", "\r", "\r\n", "\\n", "\u{FEFF}"],
        [false, true])
    func joined(_ separator: String, isBase64: Bool) throws {
        let blocks = try [Self.convert("ec", "ec -param_out")] + ["cert", "ec", "cert", "rsa"].map(Self.sample)
        let text = Array(blocks.map { $0.dropLast() }.joined(separator: separator.utf8))
        let file = try Self.read(isBase64 ? Array(Self.encoded(text).utf8) : text)
        let certificate = try Self.convert("cert", "x509 -outform DER")
        #expect(file.certificates == [certificate, certificate] && file.others == ["EC PARAMETERS"])
        #expect(try Self.keys(file) == ["ec", "rsa"].map(Self.sample))
    }

    @Test(arguments: [
        (TextForm("quoted in a mail", eachLine: { "> \($0)" }), "PEM block 2 is not base64"),
        (
            TextForm("a word processor") { (pem: String) in pem.replacing("-----", with: "\u{2014}\u{2013}") },
            "plain hyphens"
        ),
    ])
    func aDamagedSecondBlockIsNamed(_ form: TextForm, _ cause: String) throws {
        let pem = try Self.sample("cert")
        let text = pem + form.save(String(decoding: pem, as: UTF8.self))
        #expect(#expect(throws: KeyFileError.self) { try Self.read(text) }?.reason.contains(cause) == true)
    }

    @Test func utf16WithoutAMarkGetsTheCommandThatConvertsIt() throws {
        let bytes = Self.utf16(String(decoding: try Self.sample("cert"), as: UTF8.self))
        let failure = #expect(throws: KeyFileError.self) { try Self.read(bytes) }
        #expect(failure?.remedy(for: "a")?.contains("iconv -f UTF-16 -t UTF-8 a") == true)
    }

    @Test func exportsOfWindowsAndGnuTLSAreRead() throws {
        let openssl = try Program()
        try openssl.write(try Self.sample("cert") + Self.sample("rsa"), to: "in")
        let der = try Self.convert("cert", "x509 -outform DER")
        let bundle = try openssl("crl2pkcs7", "-nocrl", "-certfile", "in", "-outform", "DER")
        for bytes in [bundle + [0, 0, 0, 0], der + [0x0A]] { #expect(try Self.read(bytes).certificates == [der]) }
        #expect(throws: KeyFileError.self) { try Self.read(der + der) }
        let pfx = try openssl("pkcs12", "-export", "-in", "in", "-passout", "pass:")
        let armored = "-----BEGIN PKCS12-----\n\(Self.encoded(pfx, width: 64))\n-----END PKCS12-----\n"
        for bytes in [pfx + [0, 0, 0], Array(armored.utf8)] {
            var file = try Self.read(bytes)
            try file.unlock(KeyFile.noPassphrase, in: TestContext.get())
            #expect(try Self.keys(file) == [Self.sample("rsa")] && file.certificates == [der])
        }
    }

    @Test("base64 of an unusable file is refused with the cause")
    func unusableBase64() throws {
        func failure(_ bytes: some Sequence<UInt8>) -> KeyFileError? {
            #expect(throws: KeyFileError.self) { try Self.read(Array(Self.encoded(bytes).utf8)) }
        }
        let cutOff = failure(try Self.sample("rsa").prefix(500))
        #expect(
            cutOff?.reason.hasPrefix("is base64 of a file that is damaged: PEM block 1 has no matching END line")
                == true)
        let store = failure([0xFE, 0xED, 0xFE, 0xED, 0, 0, 0, 2])
        #expect(store?.reason == "is base64 of a file that is a Java key store (JKS)")
        #expect(store?.remedy(for: "a")?.contains("base64 -di a >NEW") == true)
        #expect(failure("some text".utf8)?.reason.hasPrefix("contains no certificate or key") == true)
    }

    @Test("the parameters before an EC key are ignored")
    func parameters() throws {
        let file = try Self.read(try Self.convert("ec", "ec -param_out") + Self.convert("ec", "ec"))
        #expect(try Self.keys(file) == [try Self.sample("ec")] && file.others == ["EC PARAMETERS"])
    }

    @Test("a public key is found in PEM and DER", arguments: ["rsa", "ec"], ["PEM", "DER"])
    func publicKey(_ name: String, _ encoding: String) throws {
        let file = try Self.read(try Self.convert(name, "pkey -pubout -outform \(encoding)"))
        #expect(file.publicKeys == [try Self.convert(name, "pkey -pubout -outform DER")] && file.privateKeys.isEmpty)
    }
}
