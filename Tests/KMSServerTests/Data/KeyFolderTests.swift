// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import Glibc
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
        let key = try #require(directory.keyFile.content)
        #expect(try directory.filesWithKey(key) == [directory.keyFile.path] && folder["data-key"].mode == 0o700)
        #expect(!Path.isTaken(directory.masterKeyFile))
        try FileManager.default.moveItem(atPath: directory.path, toPath: folder["data-before"].path)
        #expect(try Initialization(directory: directory).run().masterKeyFile == directory.keyFile.path)
        for (name, file) in [("data-before", "master-3.key"), ("data", "master.key")] {
            let found = try DataStore.masterKey(of: DataDirectory(folder[name].path), from: .init())
            #expect(found.place == .file(folder["data-key"][file].path, isWrapped: false))
        }
    }

    @Test("a start removes the link of an earlier release, wherever it leads", arguments: [true, false])
    func link(isInKeyFolder: Bool) throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        let target = isInKeyFolder ? directory.keyFile.path : directory.path + "-other.key"
        let replaced = DataDirectory(directory.path + "-before")
        #expect(rename(directory.keyFile.path, target) == 0 && mkdir(replaced.path, 0o700) == 0)
        for data in [directory, replaced] { #expect(symlink(target, data.masterKeyFile) == 0) }
        for _ in 0..<2 { try DataStore.open(directory, masterKey: .init()).pool.close() }
        #expect(!Path.isTaken(directory.masterKeyFile) && !Path.isTaken(replaced.masterKeyFile))
    }

    @Test(
        "an earlier release's key moves only after its copy has passed the test, also after an interruption",
        arguments: 0...1)
    func move(stepsDone: Int) throws {
        let directory = try TestDirectory.make()
        let safe = try TestFile.temporaryFolder()
        defer { for remove in [directory.remove, safe.remove] { remove() } }
        let keys = KeyFolder(of: directory)
        let key = try #require(directory.keyFile.content)
        TestFile(keys.path).remove()
        try directory.files["master.key"].write(key)
        let old = try directory.files["master.key.old-2026-01-01-ab"].write(String(repeating: "5a", count: 32).utf8)
            .content
        try DataStore.open(directory, masterKey: .init()).pool.close()
        #expect(try directory.filesWithKey(key) == [directory.masterKeyFile])
        #expect(try directory.filesWithKey(#require(old)).isEmpty)
        if stepsDone == 0 {
            let copy = MasterKeySource(file: try safe["copy"].write(key).path)
            _ = try BackupTest(of: Backup(of: directory).run().file, live: directory, masterKey: copy, .init())
                .run(in: safe.path) { _ in }
        } else {
            let id = try DataStore.masterKey(of: directory, from: .init()).key.id(in: ProcessContext.get())
            try TestedMasterKey(in: directory).record(id: id, isElsewhere: false)
            _ = try keys.store(Secret(key))
            try DataStore.open(directory, masterKey: .init()).pool.close()
        }
        #expect(try directory.filesWithKey(key) == [keys.defaultFile] && !Path.isTaken(directory.masterKeyFile))
    }

    @Test("after a restore over another KMS, master.key is the restored one's key")
    func restoreOverAnother() throws {
        let (lost, fresh) = (try TestDirectory.make(), DataDirectory(try TestFile.temporaryFolder()["data"].path))
        defer { for folder in [lost, DataDirectory(Path.parent(of: fresh.path))] { folder.remove() } }
        _ = try Initialization(directory: fresh).run()
        expectFailure(.cannotCreate, "no master key of this KMS") {
            try lost.folder("safe")["master.key"].write(#require(fresh.keyFile.content))
            return try MasterKeyCopy(in: lost.folder("safe").path, of: lost).requireOwn(before: lost.currentKey)
        }
        let shared = try lost.folder("elsewhere").path
        try lost.copyBackup()
        expectFailure(.cannotCreate, "another KMS") {
            try BackupCopy(of: fresh, to: shared, masterKey: fresh.currentKey, .test()).run { try fresh.backUp(to: $0) }
        }
        try fresh.backUp(to: shared + "/kmsd-Mon")
        expectFailure(.usage, "more than one KMS") { try BackupChoice(shared, of: fresh) }
        try fresh.restore(from: lost.backUp().file, key: lost.keyFile)
        #expect(fresh.keyFile.content == lost.keyFile.content)
    }

    @Test("a saved copy is in none of kmsd's folders")
    func savedCopy() throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        let backup = try Backup(of: directory).run().file
        for folder in [
            directory.path, KeyFolder(of: directory).path, directory.backups.path,
            Path.parent(of: try directory.copyBackup()),
        ] {
            expectFailure(.usage, "keep your copy") { try MasterKeyCopy(in: folder, of: directory) }
            expectFailure(.usage, "keep your copy") {
                try BackupTest(of: backup, live: directory, masterKey: .init(file: folder + "/copy"), .init())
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
        #expect(
            paths.map { Mount(of: $0, in: table)?.lifetime } == [.disk, .disk, .container, .anonymousVolume, .boot])
        #expect(Mount.Lifetime.container < .anonymousVolume)
        let vfs = "1 0 8:1 /var/lib/docker/vfs/dir/0f / rw - ext4 /dev/sda1 rw"
        #expect([false, true].map { Mount(of: "/key", in: vfs, isInImage: $0)?.lifetime } == [.disk, .container])
    }
}
