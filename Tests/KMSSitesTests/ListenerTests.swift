// SPDX-License-Identifier: Apache-2.0
import KMSFleet
import KMSServing
import TestSupport
import Testing

/// Handshakes take turns through each name and protocol version, and wait for a restart.
struct ListenerTests {
    private let server: FaultyServer
    private let names = ["www.example.com"] + (1...39).map { "n\($0).example.com" }

    init() throws { server = try FaultyServer(.joined) }

    private func serveAllNames() throws {
        try server.replace("server_name www.example.com", with: "server_name " + names.joined(separator: " "))
        server.web.kms.stored = try server.chain(names: names)
        try server.sync(.deployment)
    }

    @Test func threeRunsCoverFortyNamesWithBothVersions() throws {
        try serveAllNames()
        var probes: [TLSProbe] = []
        server.intercept = {
            probes.append($0)
            return nil
        }
        for run in 1...3 {
            #expect(try server.sync().status.state == .ok && probes.count == 33 * run)
        }
        #expect(Set(probes).count == 80)
    }

    @Test func aFailedListenerStaysUntilItWorks() throws {
        try serveAllNames()
        server.intercept = {
            $0.serverName == "n1.example.com" && $0.isLimitedToTLS12 ? .init(reason: "no cipher") : nil
        }
        let reloads = server.web.reloads
        for _ in 0..<3 {
            #expect(try server.sync().failure?.message.contains("n1.example.com with TLS 1.2") == true)
        }
        #expect(try server.status().state == .notServed && server.web.reloads == reloads)
        server.intercept = { _ in nil }
        #expect(try server.sync().status.state == .ok)
    }

    @Test func aVersionThatIsTurnedOffIsNoFailure() throws {
        var refusal = TLSProbe.Failure(reason: "tlsv1 alert protocol version")
        refusal.lacksVersion = true
        server.intercept = { $0.isLimitedToTLS12 ? refusal : nil }
        #expect(try server.sync().status.state == .ok)
    }

    @Test func aRestartDuringASyncIsNoOutage() throws {
        server.restartSeconds = 60
        server.isStopped = true
        var looks = 0
        server.onLook = { [unowned server] in
            looks += 1
            if looks == 8 { server.isStopped = false }
        }
        #expect(try server.sync().status.state == .ok)
    }

    @Test func aKnownOutageCostsNoWait() throws {
        server.isStopped = true
        #expect(try server.sync().status.state == .nginxStopped)
        server.restartSeconds = 5
        var looks = 0
        server.intercept = { _ in
            looks += 1
            return nil
        }
        #expect(try server.sync().status.state == .nginxStopped && looks == 1)
    }
}
