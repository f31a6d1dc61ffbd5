// SPDX-License-Identifier: Apache-2.0
import Glibc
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

    @Test func anotherBlockMayServeANameWithACertificateThatClientsAccept() throws {
        try serveAllNames()
        let key = try SimulatedOperator.newKey()
        try server.write(key.pem().text, to: "other.key")
        let block =
            "server { listen 127.0.0.1:1 ssl; server_name n1.example.com; ssl_certificate other.crt; ssl_certificate_key other.key; }"
        try server.replace("http {", with: "http { " + block)
        for (ca, state) in [(server.web.ca, FindingKind.ok), (try TestCA("Unknown"), .notServed)] {
            let chain = try server.chain(names: ["n1.example.com"], key: key, by: ca)
            try server.write(String(decoding: chain.pem(), as: UTF8.self), to: "other.crt")
            _ = try server.web.reload(watchingWorkers: false, seconds: 0)
            let states = try (0..<3).map { _ in try server.sync().status.state }
            #expect(states.last == state)
        }
    }

    @Test func aVersionThatIsTurnedOffIsNoFailure() throws {
        var refusal = TLSProbe.Failure(reason: "tlsv1 alert protocol version")
        refusal.lacksVersion = true
        server.intercept = { $0.isLimitedToTLS12 ? refusal : nil }
        #expect(try server.sync().status.state == .ok)
    }

    @Test(arguments: [
        "stream { allow 192.0.2.1; deny all; server { listen 127.0.0.1:1 ssl;",
        "mail { starttls only; server { listen 127.0.0.1:1;",
    ])
    func aBlockThatRefusesLocalHandshakesIsNoOutage(start: String) throws {
        try server.sync()
        try server.replace("http { server { listen 127.0.0.1:1 ssl;", with: start)
        try server.write("\(getpid())", to: "pid")
        server.intercept = { _ in .init(reason: "unexpected eof while reading") }
        #expect(try server.sync().failure == nil && !server.status().observation.hasSigned)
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
