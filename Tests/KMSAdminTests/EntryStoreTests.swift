// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSAgents
import KMSSupport
import TestSupport
import Testing

/// Where the agents put private keys, and who can read them there.
struct EntryStoreTests {
    private let parent: ConfigurationFolder
    private var folder: String { parent.path + "/tls" }

    init() throws { parent = try ConfigurationFolder() }

    private func open(_ options: String...) throws -> any EntryStore {
        let store = try AgentOptions.parse(["--output", folder, "--allow-disk"] + options).store(zone: nil)
        try store.open()
        return store
    }

    private func load(_ host: String, into store: any EntryStore) throws {
        try store.put(StoredHost(host).poll())
        try ManualClock().run(store.commit)
    }

    private var modes: [String] { ["", "/generations", "/current", "/current/a.key"].map { mode(folder + $0) } }

    @Test func onlyTheOwnerAndTheChosenGroupReadTheKeys() throws {
        try load("a", into: open())
        #expect(modes == ["700", "700", "700", "600"])
        for path in [folder, folder + "/current/a.key"] { chmod(path, 0o777) }
        _ = try open()
        #expect(modes == ["700", "700", "700", "600"])
        _ = try open("--group", "\(getegid())")
        #expect(modes == ["750", "750", "750", "640"])
    }

    @Test func otherHostsStayAndARemovedKeyLeavesNoCopy() throws {
        let store = try open()
        try load("a", into: store)
        try load("b", into: store)
        #expect(try store.held("a") != nil)
        try store.remove("a")
        try ManualClock().run(store.commit)
        #expect(try GivenFile.names(inFolder: folder + "/current").sorted() == ["b.crt", "b.key", "www"])
        #expect(try GivenFile.names(inFolder: folder + "/generations").count == 1)
    }

    @Test(arguments: [
        ("other-file", "generations/a", "was not created by an agent"),
        ("generations", "..", "is not a directory owned"), (".lock", "../other", "is not a file owned"),
        ("current", "../other", "points outside"), ("current", "generations/..", "points outside"),
    ])
    func aDirectoryWithOtherContentIsLeftAlone(link: String, target: String, cause: String) {
        mkdir(folder, 0o700)
        chmod(folder, 0o755)
        symlink(target, folder + "/" + link)
        expect(refusal: cause) { try open() }
        #expect(mode(folder) == "755")
    }

    @Test func theDirectoryIsNoSymbolicLink() {
        mkdir(parent.path + "/other", 0o700)
        symlink("other", folder)
        expect(refusal: "cannot write") { try open() }
    }

    @Test func aDryRunCreatesNothing() throws {
        _ = try open("--dry-run")
        #expect(mode(folder) == "missing")
    }

    /// /tmp can be in memory, but /var/tmp outlasts a reboot.
    @Test func aDiskNeedsItsOption() throws {
        let disk = try #require(TemporaryPath.makeFolder("/var/tmp/kms-pkcs11-"))
        defer { rmdir(disk) }
        for path in [disk, disk + "/new"] {
            let options = ["--dry-run", "--output", path]
            expect(refusal: "is on a disk") { try AgentOptions.parse(options).store(zone: nil).open() }
            expect(refusal: nil) { try AgentOptions.parse(options + ["--allow-disk"]).store(zone: nil).open() }
        }
    }

    /// A store sends no request before it is opened.
    @Test(arguments: [("http://127.0.0.1:1", nil), ("https://web.example", nil), ("http://web.example", "unencrypted")])
    func keysLeaveThisMachineOnlyByTLS(address: String, cause: String?) {
        expect(refusal: cause) { try AgentOptions.parse(["--nginx", address]).store(zone: "zone") }
    }

    @Test func aDirectoryThatEveryoneCouldReadKeepsNoGroup() throws {
        mkdir(folder, 0o700)
        chmod(folder, 0o755)
        try load("a", into: open())
        #expect(modes == ["700", "700", "700", "600"])
    }

    @Test func anotherUsersDirectoryIsRefused() {
        mkdir(folder, 0o755)
        // Only root can give a directory away.
        let path = chown(folder, geteuid() + 1, gid_t.max) == 0 ? folder : "/usr"
        expect(refusal: "belongs to another user") {
            try AgentOptions.parse(["--dry-run", "--allow-disk", "--output", path]).store(zone: nil).open()
        }
    }

    @Test func aMistypedGroupIsRefused() {
        for name in ["no-such-group", "\(gid_t.max)"] { expect(refusal: "no group") { try open("--group", name) } }
    }

    @Test(arguments: ["--interval=0", "--interval=86401", "--output=", "--group=0", "--allow-disk", "--timeout=0"])
    func anUnusableOptionIsRefused(option: String) {
        #expect(throws: (any Error).self) { try AgentOptions.parse([option]) }
    }
}
