// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import GRDB
import KMSFleet
import KMSMaintenance
import KMSServer
import KMSStore
import KMSSupport
import Testing

@Suite("Random changes among flipped bits, rollbacks, clock steps, failing disks and lost machines")
struct DisasterSimulationTests {
    @Test(
        "whenever status says ok, the copies alone give every key, and nothing revoked signs", arguments: UInt64(1)...2)
    func simulation(seed: UInt64) async throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        let world = World(SimulatedMachine(directory, seed: seed))
        try await world.repair()
        for disaster in World.Disaster.allCases.shuffled(using: &world.machine.chance) {
            let putBack = try directory.snapshot()
            try await world.serve(steps: 14)
            try await world.suffer(disaster, putBack)
        }
        #expect(world.proofs >= 4)
    }
}

/// The disks and the clock around a machine, and its operator.
private final class World {
    enum Disaster: CaseIterable { case rollback, damagedRecord, damagedKey, lostMachine }

    private enum Event: CaseIterable { case backUp, copy, stepClock, flipBitInCopy, cutRevocation, fullDisk, hungDisk }

    let machine: SimulatedMachine
    /// How often the copies were restored after an "ok".
    private(set) var proofs = 0
    private var clockOffset: Int64 = 0
    /// The sealed values that an accepted backup has had, by key ID.
    private var backedUp: [String: Data] = [:]
    /// Status cannot know of damage to the copy before its next test.
    private var isCopyDamaged = false
    private var directory: DataDirectory { machine.directory }

    init(_ machine: SimulatedMachine) { self.machine = machine }

    func serve(steps: Int) async throws {
        try await machine.serve { kms in
            for _ in 0..<steps {
                try await machine.takeStep(kms)
                try await meet(#require(Event.allCases.randomElement(using: &machine.chance)), kms)
                if !isCopyDamaged, try await kms.backupProblems(as: machine.administrator).isEmpty {
                    try await restoreCopies(of: kms)
                }
            }
        }
        try expectNoBackedUpKeyLost()
    }

    private func meet(_ event: Event, _ kms: TestKMS) async throws {
        machine.story.append("\(event)")
        switch event {
        case .backUp: try backUp()
        case .copy: if (try? directory.copyBackup(clockOffset: clockOffset)) != nil { isCopyDamaged = false }
        case .stepClock:
            clockOffset = [-30 * 86_400, -3_600, 0, 3_600, 30 * 86_400].randomElement(using: &machine.chance) ?? 0
        case .flipBitInCopy:
            let copy = TestFile(try BackupChoice(directory.folder("elsewhere").path, of: directory).file)
            // The last bytes are the MAC, so that the file stays readable.
            try copy.flipBit(at: #require(copy.content).count - Int.random(in: 1...32, using: &machine.chance))
            isCopyDamaged = true
        case .cutRevocation: try directory.revocationFile.write(#require(directory.revocationFile.content) + "0f".utf8)
        case .fullDisk:
            let disk = TestDisk(folders: [TestFile(directory.backups.path), directory.files])
            disk.set(free: 23_000_000)
            #expect(throws: StartError.self, machine.comment) { try directory.backUp() }
            disk.set(free: 1 << 40, total: 1 << 41)
            #expect(try await kms.backupProblems(as: machine.administrator).contains(.backupFailed), machine.comment)
            try backUp(isForced: true)
        case .hungDisk:
            let hung = HungFolder(directory.backups.path)
            try await machine.takeStep(kms)
            _ = try await kms.backupProblems(as: machine.administrator)
            hung.end()
            await kms.core.backups.exchangeRevocations(with: kms.core)
        }
    }

    private func backUp(isForced: Bool = false) throws {
        if isForced { try directory.backUp(clockOffset: clockOffset) }
        try directory.backUpIfDue(clockOffset: clockOffset)
        guard !BackupStatus.current(in: directory).isDamaged else { return }
        backedUp.merge(try Self.secrets(in: directory.databaseFile)) { first, _ in first }
    }

    func suffer(_ disaster: Disaster, _ putBack: () throws -> Void) async throws {
        machine.story.append("\(disaster)")
        switch disaster {
        case .rollback:
            try await machine.serve { await $0.core.backups.exchangeRevocations(with: $0.core) }
            try putBack()
        case .damagedRecord:
            try directory.damage(
                "UPDATE audit SET record = record || ' ' WHERE sequence = (SELECT count - 1 FROM audit_head)")
        case .damagedKey:
            try await machine.serve { try await $0.signingKey("doomed", #require(machine.witness).app) }
            try backUp()
            try directory.damage("UPDATE sobject SET sealed_value = zeroblob(200) WHERE name = 'doomed'")
        case .lostMachine:
            try await repair()
            for folder in [directory.path, directory.backups.path, KeyFolder(of: directory).path] {
                TestFile(folder).remove()
            }
            try restoreCopies(to: directory)
        }
        try await serve(steps: 5)
        try await repair()
    }

    /// Follows status's remedies, which must lead to "ok".
    func repair() async throws {
        clockOffset = 0
        try await machine.serve { _ in }
        if try directory.backUp().verdict?.grade != .intact {
            try directory.restore(acceptsDamage: true)
            try directory.backUp()
        }
        try directory.backUpIfDue()
        try expectNoBackedUpKeyLost()
        while let kept = BackupStatus.current(in: directory).unrelatedFiles.first {
            TestFile(kept).remove()
            try directory.backUpIfDue()
        }
        backedUp = try Self.secrets(in: directory.databaseFile)
        try await machine.serve { kms in
            // The copy names a backup of another history that a restore would take.
            for _ in 0..<20 where (try? directory.copyBackup()) == nil {
                TestFile(try BackupChoice(directory.folder("elsewhere").path, of: directory).file).remove()
            }
            isCopyDamaged = false
            try directory.testBackup()
            #expect(try await kms.backupProblems(as: machine.administrator) == [], machine.comment)
            try await restoreCopies(of: kms)
        }
    }

    private func restoreCopies(to target: DataDirectory) throws {
        try target.restore(
            from: directory.folder("elsewhere").path, key: directory.folder("safe-elsewhere")["master.key"])
    }

    private func restoreCopies(of live: TestKMS) async throws {
        let target = DataDirectory("\(directory.path)-new-\(newID())")
        defer { target.remove() }
        try restoreCopies(to: target)
        let restored = try Self.secrets(in: target.databaseFile)
        // A key that was damaged after the copy has its intact value there.
        #expect(try Self.secrets(in: directory.databaseFile).keys.allSatisfy { restored[$0] != nil }, machine.comment)
        try await TestKMS.run(on: target) { try await machine.checkRevocations($0) }
        proofs += 1
    }

    private func expectNoBackedUpKeyLost() throws {
        let places = try ([directory.databaseFile] + directory.automaticBackups).map(Self.secrets)
        for (kid, value) in backedUp { #expect(places.contains { $0[kid] == value }, machine.comment) }
    }

    private static func secrets(in database: String) throws -> [String: Data] {
        let rows = try KMSDatabase.openForReading(database).read { db in
            try Row.fetchAll(db, sql: "SELECT kid, sealed_value FROM sobject WHERE sealed_value IS NOT NULL")
        }
        return Dictionary(uniqueKeysWithValues: rows.map { ($0[0], $0[1]) })
    }
}
