// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSStore
import KMSSupport
import Testing

@Suite("Files with a passphrase or password")
struct SecretFileTests {
    @Test("only its owner may have access to it, except that root's group may read it")
    func access() throws {
        let folder = try TestFile.temporaryFolder()
        defer { folder.remove() }
        let file = try folder["secret"].write("some words\n".utf8)
        // Only root can choose the group.
        for group in [0, 1, getegid()] where chown(file.path, geteuid(), group) == 0 {
            for bit: mode_t in [0, 0o040, 0o020, 0o010, 0o004, 0o002, 0o001] {
                file.setMode(0o600 | bit)
                if bit == 0 || (bit == 0o040 && group == 0) {
                    #expect(try SecretFile.line(file.path, what: "password").secret.equals(Secret("some words")))
                    continue
                }
                expectFailure(.permission, "chmod 600") { try SecretFile.line(file.path, what: "password") }
                expectFailure(.permission, "chmod 600") {
                    try SecretFile.readings(file.path, what: "password") { _ in }
                }
            }
        }
    }

    @Test("it must hold one line of text")
    func content() throws {
        let folder = try TestFile.temporaryFolder()
        defer { folder.remove() }
        let cases = [
            ("one\ntwo\n", "more than one line"), ("a\u{1}b", "control characters"),
            (String(repeating: "a", count: 65_537), "contains only the password"), ("\n", "is empty"),
        ]
        for (text, words) in cases {
            let path = try folder["secret"].write(text.utf8).path
            expectFailure(.data, words) { try SecretFile.line(path, what: "password") }
        }
        expectFailure(.data, "is empty") { try SecretFile.readings(folder["secret"].path, what: "password") { _ in } }
    }
}
