// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import KMSMaintenance
import KMSStore
import KMSSupport
import Testing

@Suite("The master key's folder")
struct KeyFolderTests {
    @Test("a new data directory has no master key, and a second KMS in its place does not overwrite the first one's")
    func initialization() throws {
        let folder = try TestFile.temporaryFolder()
        defer { folder.remove() }
        let directory = DataDirectory(folder["data"].path)
        #expect(try Initialization(directory: directory).run().masterKeyFile == folder["data-key/master.key"].path)
        let key = try #require(directory.files["master.key"].content)
        #expect(
            try directory.filesWithKey(key) == [folder["data-key/master.key"].path] && folder["data-key"].mode == 0o700)
        try FileManager.default.moveItem(atPath: directory.path, toPath: folder["first"].path)
        #expect(try Initialization(directory: directory).run().masterKeyFile == folder["data-key/master-2.key"].path)
        #expect(folder["first/master.key"].content == key)
    }

    @Test(
        "an earlier release's key moves only after its copy has passed the test, also after an interruption",
        arguments: 0...2)
    func move(stepsDone: Int) throws {
        let directory = try TestDirectory.make()
        let safe = try TestFile.temporaryFolder()
        defer { for remove in [directory.remove, safe.remove] { remove() } }
        let keys = KeyFolder(of: directory)
        let key = try #require(directory.files["master.key"].content)
        for file in [directory.files["master.key"], TestFile(keys.path)] { file.remove() }
        try directory.files["master.key"].write(key)
        let old = try directory.files["master.key.old-2026-01-01-ab"].write(String(repeating: "5a", count: 32).utf8)
            .content
        try DataStore.open(directory, masterKey: .init()).pool.close()
        #expect(try directory.filesWithKey(key) == [directory.masterKeyFile])
        #expect(try directory.filesWithKey(#require(old)).isEmpty)
        if stepsDone == 0 {
            let copy = MasterKeySource(file: try safe["copy"].write(key).path)
            _ = try BackupTest(of: Backup(of: directory).run().file, live: directory, masterKey: copy)
                .run(in: safe.path, retentionProblem: { _ in nil }, progress: { _ in }, tell: { _ in })
        } else {
            let id = try DataStore.masterKey(of: directory, from: .init()).key.id(in: ProcessContext.get())
            try TestedMasterKey(in: directory).record(id: id, isElsewhere: false)
            let file = try keys.store(Secret(key))
            if stepsDone == 2 {
                try FileManager.default.createSymbolicLink(
                    atPath: directory.masterKeyFile + ".link", withDestinationPath: file)
            }
            try DataStore.open(directory, masterKey: .init()).pool.close()
        }
        #expect(try directory.filesWithKey(key) == [keys.defaultFile] && directory.files["master.key"].content == key)
    }

    @Test("a saved copy is in none of kmsd's folders")
    func savedCopy() throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        let backup = try Backup(of: directory).run().file
        for folder in [directory.path, KeyFolder(of: directory).path, directory.backups.path] {
            expectFailure(.usage, "keep your copy") { try MasterKeyCopy(in: folder, of: directory) }
            expectFailure(.usage, "keep your copy") {
                try BackupTest(of: backup, live: directory, masterKey: .init(file: folder + "/copy"))
            }
        }
    }

    @Test("a container's own files, an anonymous volume and memory are temporary")
    func mounts() {
        let table = """
            1 0 0:50 / / rw - overlay overlay rw
            2 1 8:1 /var/lib/docker/volumes/kms/_data /var/lib/kmsd rw master:1 - ext4 /dev/sda1 rw
            3 1 8:1 /var/lib/docker/volumes/\(String(repeating: "0f", count: 32))/_data /anonymous rw - ext4 /dev/sda1 rw
            4 1 8:1 /keys /my\\040keys rw - xfs /dev/sda1 rw
            5 1 0:51 / /run rw - tmpfs tmpfs rw
            """
        let paths = ["/var/lib/kmsd/data", "/my keys", "/var/lib/kmsd-key", "/anonymous", "/run/key"]
        #expect(paths.map { Mount(of: $0, in: table)?.isTemporary } == [false, false, true, true, true])
    }
}
