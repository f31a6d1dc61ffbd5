// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSAdmin
import KMSChains
import KMSFleet
import KMSServices
import KMSServing
import KMSSupport
import TestSupport
import Testing

/// A service has moved when the KMS has signed at each listener, and sync does the program no harm.
struct ServiceListenerTests {
    private let web: SimulatedServer

    init() throws {
        web = try SimulatedServer(.joined, isListed: true)
        web.hasNginx = false
    }

    /// Postfix gets no drop-in, which would be a file of this machine.
    private func program(ports: [UInt16] = [2, 3], isPending: Bool = false) throws -> SimulatedProgram {
        let program = try SimulatedProgram(on: web, named: "postfix", isPending: isPending, unit: "postfix")
        for port in ports { program.ports[port] = .init(loaded: web.loaded) }
        if !isPending { #expect(try web.sync()?.status.state == .ok) }
        return program
    }

    private func renew() throws { web.kms.stored = try web.issue().overwriting(web.kms.stored) }

    private func pause(_ isPaused: Bool = true) throws {
        _ = try ServiceChange(web.machine(), ConnectionOptions.parse([])).pause(program: "postfix", isPaused)
    }

    @Test func aKeyFileAtOnePortKeepsTheServicePending() throws {
        let program = try program(isPending: true)
        program.ports[3]?.signer = .keyFile
        let status = try #require(try web.sync()?.status)
        #expect(status.state == .servicePending && status.laggingAddresses == ["127.0.0.1:3"])
        #expect(status.problem?.message.hasSuffix("at 127.0.0.1:3") == true && status.site.service?.isPending == true)
        program.ports[3]?.signer = .unknown
        #expect(try web.sync()?.site.service?.isPending == true)
        program.ports[3]?.signer = .kms
        #expect(try web.sync()?.site.service?.isPending == false && web.status()?.laggingAddresses == [])
    }

    @Test func aServiceOfTheLastReleaseIsNotTrusted() throws {
        let program = try SimulatedProgram(on: web)
        program.ports[2]?.signer = .keyFile
        #expect(try web.status()?.severity == .warning)
        #expect(try web.sync()?.status.state == .servicePending && web.status()?.laggingAddresses == ["127.0.0.1:2"])
    }

    @Test func aReturnToTheKeyFileFailsAndANewPortIsFound() throws {
        let program = try program(ports: [2])
        program.ports[4] = .init(loaded: web.loaded, signer: .keyFile)
        #expect(try web.status()?.laggingAddresses == ["127.0.0.1:4"])
        program.ports[2]?.signer = .keyFile
        #expect(try web.status()?.state == .reverted)
    }

    @Test func aPortWithAnotherKeyIsNoListener() throws {
        let program = try program(ports: [2])
        _ = try web.kms.rotate(key: "www")
        let other = try web.issue()
        web.kms.versions.removeLast()
        program.ports[4] = .init(loaded: other, signer: .keyFile)
        #expect(try web.sync()?.status.state == .ok)
    }

    @Test func aListenerThatMissesTheReloadGetsARestart() throws {
        let program = try program()
        program.ports[3]?.followsReloads = false
        try renew()
        #expect(try web.sync()?.failure == nil && program.restarts == 1)
        #expect(program.ports[3]?.loaded?.der == web.kms.stored?.der)
    }

    @Test func aProgramThatIgnoresTheReloadIsNeitherRestartedNorDisturbedAgain() throws {
        let program = try program()
        for port in program.ports.keys { program.ports[port]?.followsReloads = false }
        try renew()
        #expect(try web.sync()?.failure?.message.contains("rolled back") == true && program.restarts == 0)
        let reloads = program.allReloads
        #expect(
            try web.sync()?.failure?.remedy?.contains("Sync tries again after") == true && program.allReloads == reloads
        )
        web.clock.advance(seconds: 901)
        #expect(try web.sync()?.failure != nil && program.allReloads > reloads)
        for port in program.ports.keys { program.ports[port]?.followsReloads = true }
        web.clock.advance(seconds: 901)
        #expect(try web.sync()?.failure != nil)
        try renew()
        #expect(try web.sync()?.failure == nil)
    }

    @Test func aLaggingPortDoesNotTakeTheNewCertificateFromTheOthers() throws {
        let program = try program()
        program.ports[3]?.signer = .keyFile
        try renew()
        #expect(try web.sync()?.failure?.message.contains("127.0.0.1:3") == true)
        web.clock.advance(seconds: 901)
        #expect(try web.sync()?.failure != nil && program.restarts == 1 && program.loaded?.der == web.kms.stored?.der)
    }

    @Test func syncWaitsForASlowStart() throws {
        let program = try program(ports: [2])
        (program.startDelay, program.startSeconds) = (5, 60)
        let reloads = program.allReloads
        try renew()
        #expect(try web.sync()?.failure == nil && program.allReloads == reloads + 1)
    }

    @Test func aPausedProgramGetsItsFilesAndRaisesNoAlarm() throws {
        let program = try program()
        let (ports, reloads) = (program.ports, program.allReloads)
        try pause()
        #expect(try web.sync()?.status.state == .ok)
        program.ports = [:]
        try renew()
        program.credential = "second"
        let outcome = try #require(try web.sync())
        #expect(outcome.failure == nil && outcome.status.state == .servicePaused && program.allReloads == reloads)
        #expect(outcome.status.observation.installed?.der == web.kms.stored?.der)
        program.ports = ports
        program.restart(unit: "postfix")
        #expect(try web.sync()?.status.state == .ok)
        program.ports = [:]
        #expect(try web.sync()?.status.state == .serviceStopped)
    }

    @Test func aPauseCoversOnlyWhatHasStopped() throws {
        let program = try program()
        program.ports[3] = nil
        #expect(try web.sync()?.status.state == .serviceStopped)
        try pause()
        try renew()
        #expect(try web.sync()?.status.state == .servicePaused && program.loaded?.der == web.kms.stored?.der)
        try pause(false)
        #expect(try web.status()?.state == .serviceStopped)
    }

    @Test func aPauseEndsWithANewRunOrAfterADay() throws {
        for passesTime in [false, true] {
            let program = try web.program ?? SimulatedProgram(on: web)
            program.ports = [2: .init(loaded: web.loaded)]
            #expect(try web.sync()?.status.state == .ok)
            _ = try ServiceChange(web.machine(), ConnectionOptions.parse([])).pause(program: "mail", true)
            _ = try web.sync()
            if passesTime { web.clock.advance(days: 1) } else { program.process -= 1 }
            _ = try web.sync()
            program.ports = [:]
            #expect(try web.sync()?.status.state == .serviceStopped)
        }
    }

    @Test func aBackOffEndsWhenTheClockStepsBack() throws {
        let program = try program(ports: [2])
        program.ports[2]?.followsReloads = false
        try renew()
        #expect(try web.sync()?.failure != nil)
        program.ports[2]?.followsReloads = true
        let (file, now) = (program.folder + "/../../service-state/postfix", web.clock.time.seconds)
        try String(contentsOfFile: file, encoding: .utf8).replacing("\(now)", with: "\(now + 600)")
            .write(toFile: file, atomically: true, encoding: .utf8)
        #expect(try web.sync()?.failure == nil)
    }

    private func configure(_ text: String, in file: String) throws {
        let path = web.system.path + file
        try PrivateFile.makeFolder(of: path)
        try text.write(toFile: path, atomically: true, encoding: .utf8)
    }

    @Test func aConfigurationThatNoHandshakeShowsIsJudgedToo() throws {
        let program = try SimulatedProgram(on: web, named: "dovecot", unit: "dovecot")
        let (folder, file) = (program.folder, "/etc/dovecot/dovecot.conf")
        let files = "ssl_cert = <\(folder)/www.pem\nssl_key = <\(folder)/www.key\n"
        let variables =
            "import_environment = OPENSSL_CONF=\(folder)/openssl.cnf KMS_PKCS11_CONF=\(folder)/kms-pkcs11.conf\n"
        try configure(String(decoding: try #require(web.loaded).pem(), as: UTF8.self), in: "/old.crt")
        for (text, state, words) in [
            (files + variables, FindingKind.ok, ""), (files, .reverted, "no longer passes"),
            (
                files + variables + "local 10.0.0.1 {\nssl_cert = <\(web.system.path)/old.crt\n}", .servicePending,
                "line 5 of"
            ),
            (files.replacing("www.key", with: "deleted.key") + variables, .reverted, "line 2 of"),
        ] {
            try configure(text, in: file)
            let status = try #require(try web.sync()?.status)
            #expect(
                status.state == state && (words.isEmpty || status.problem?.message.contains(words) == true), "\(text)")
        }
    }

    @Test func onlyTheUserReadsTheCredentialAndEverybodyTheProvidersSettings() throws {
        let program = try program()
        func mode(_ prefix: String) throws -> Int? {
            let name = try #require(program.files.keys.first { $0.hasPrefix(prefix) })
            return try FileManager.default.attributesOfItem(atPath: "\(program.folder)/\(name)")[.posixPermissions]
                as? Int
        }
        #expect(try mode("api-key") == 0o400 && mode("openssl.cnf") == 0o644)
    }

    @Test func aCommentDoesNotCarryTheServersCredential() throws {
        let program = try SimulatedProgram(on: web)
        program.settings += "# was \(program.credential)\n"
        #expect(try web.sync()?.failure != nil && program.files["kms-pkcs11.conf"] == nil)
    }

    @Test func anotherClientsReceiptProvesNothing() throws {
        guard let receipts = Receipts(for: web.system.path, waitingUntil: Deadline(milliseconds: 0)) else {
            throw CancellationError()
        }
        let address =
            withUnsafeBytes(of: sa_family_t(AF_UNIX), Array.init) + [0] + Receipts.name(for: web.system.path).utf8
        for byte in [UInt8(1), 2] {
            let client = socket(AF_UNIX, CInt(SOCK_STREAM.rawValue), 0)
            _ = address.withUnsafeBytes {
                connect(client, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count))
            }
            #expect(write(client, [UInt8](repeating: byte, count: 16), 16) == 16 && close(client) == 0)
            let isIncluded = receipts.include([UInt8](repeating: 2, count: 64))
            #expect(isIncluded == (byte == 2))
        }
    }

    @Test func noJobWaitsForAnother() {
        let turns = Turns()
        let (first, second) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
        var results: [DispatchTimeoutResult] = []
        turns.run(
            [(first, second), (second, first)].map { own, other in
                {
                    own.signal()
                    let result = turns.waiting { other.wait(timeout: .now() + 30) }
                    results.append(result)
                }
            })
        #expect(results == [.success, .success])
    }
}
