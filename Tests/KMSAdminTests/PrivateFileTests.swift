// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

struct PrivateFileTests {
    private let folder: ConfigurationFolder
    private let key: PrivateKey

    private static let encryptedKey = """
        -----BEGIN ENCRYPTED PRIVATE KEY-----
        MIHrMFYGCSqGSIb3DQEFDTBJMCgGCSqGSIb3DQEFDDAbBAj+sb5Bt+Gf8QIBATAM
        BggqhkiG9w0CCQUAMB0GCWCGSAFlAwQBAgQQdmCM6Fw1Ku6Cb8tVc9/mUgSBkDdB
        7zxs2jpb9vM5EtD5N0jS0S548dZhvHLpGbEENEEL5bkOOV5aMHAe8nBp5itQVzXE
        vDnrUujbBs5R4jUt4d/icDPlOfAJlzYLVve8VSd+L0b5ij6I3R5bDhtl1oGMJZ9z
        cmNwvckL6NAHNxyb27t5gVFa+y8hHGC5fZHKiQxeQZPVOaN7WrnFoz8vHuukvQ==
        -----END ENCRYPTED PRIVATE KEY-----

        """

    init() throws {
        folder = try ConfigurationFolder()
        key = try PrivateKey.p256()
    }

    private func text(of kind: String) throws -> String {
        switch kind {
        case "key": try key.pem().text
        case "encrypted": Self.encryptedKey
        case "master": String(repeating: "5f", count: 32) + "\n"
        case "wrapped": "scrypt$15$8$1$c2FsdA$a2V5\n"
        case "reference": try KeyReference.pem(uri: "pkcs11:object=www")
        case "chain": String(decoding: try key.chain().pem(), as: UTF8.self)
        default: kind + "\n"
        }
    }

    /// Writes a file with a part for each word.
    private func file(_ kinds: String) throws -> String {
        try folder.write(kinds.split(separator: " ").map { try text(of: String($0)) }.joined(), to: "file", mode: 0o644)
    }

    @Test(arguments: ["key", "encrypted", "master", "wrapped", "chain key", "reference key"])
    func aKeyIsNeitherOverwrittenNorRemoved(kinds: String) throws {
        let file = try file(kinds)
        let before = try content(file)
        let link = folder.path + "/link"
        symlink(file, link)
        for path in [file, link] {
            expect(refusal: "holds a private key or a master key") { try PrivateFile.checkPlace(path) }
            expect(refusal: "holds a private key or a master key") { try PrivateFile.write([1], to: path) }
            expect(refusal: "holds a private key or a master key") { try PrivateFile.remove(path) }
        }
        #expect(try content(file) == before)
    }

    @Test(arguments: ["reference", "chain", "text"])
    func anotherFileIsReplacedBehindItsLinkAndBecomesPrivate(kinds: String) throws {
        let file = try file(kinds)
        let link = folder.path + "/link"
        symlink(file, link)
        try PrivateFile.write(Array("secret ".utf8), to: link)
        #expect(try content(file) + mode(file) == "secret 600")
        #expect(try Path.link(at: link) == file && GivenFile.names(inFolder: folder.path).count == 2)
    }

    @Test(arguments: [
        ("", true), ("chain", true), ("chain chain", true), ("chain key", false), ("chain encrypted", false),
        ("chain reference", false), ("reference", false), ("text", false),
    ])
    func aChainReplacesOnlyAChain(kinds: String, isReplaced: Bool) throws {
        let file = try file(kinds)
        let before = try content(file)
        let cause = isReplaced ? nil : "is not a certificate chain"
        expect(refusal: cause) {
            try PrivateFile.checkContent(of: file, isOnly: "a certificate chain", labels: ["CERTIFICATE"])
        }
        let kms = try MemoryKMS()
        expect(refusal: isReplaced ? nil : file) {
            try ChainStore(file: file).write(kms.versions[0].chain(), name: "www", key: kms.key("www"), kms)
        }
        #expect(try (content(file) != before) == isReplaced)
    }

    @Test func aCredentialGetsANewPrivateFile() throws {
        let file = folder.path + "/a/b/credential"
        try PrivateFile.makeFolder(of: file)
        try PrivateFile.create(file, with: Secret("first"))
        expect(refusal: "File exists") { try PrivateFile.create(file, with: Secret("other")) }
        #expect(try [content(file), mode(file), mode(folder.path + "/a")] == ["first", "600", "700"])
    }

    @Test func aPlaceThatCannotBeWrittenIsKnownBeforehand() {
        expect(refusal: nil) { try PrivateFile.checkPlace(folder.path + "/new") }
        expect(refusal: "No such file") { try PrivateFile.checkPlace(folder.path + "/missing/new") }
        expect(refusal: "it is a directory") { try PrivateFile.checkPlace(folder.path) }
    }

    @Test func aPipeStaysAPipe() throws {
        let pipe = folder.path + "/pipe"
        mkfifo(pipe, 0o600)
        #expect(try !PrivateFile.remove(pipe) && PrivateFile.place(of: pipe) == .stream)
        expect(refusal: "regular file") { try PrivateFile.validate(pipe, option: "--output") }
    }

    @Test func aLockIsPrivateAndFollowsNoLink() throws {
        let isHeld = try DirectoryLock.holding(folder.path, file: "lock", isInherited: false) {
            DirectoryLock.isHeld(folder.path, file: "lock")
        }
        #expect(isHeld && !DirectoryLock.isHeld(folder.path, file: "lock") && mode(folder.path + "/lock") == "600")
        symlink(folder.path + "/target", folder.path + "/link")
        expect(refusal: "symbolic links") {
            try DirectoryLock.holding(folder.path, file: "link", isInherited: false) {}
        }
    }
}
