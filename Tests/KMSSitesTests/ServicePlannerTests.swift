// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSChains
import KMSNginx
import KMSServices
import KMSServing
import OpenSSLCrypto
import TestSupport
import Testing

struct ServicePlannerTests {
    private let web: SimulatedServer
    private let planner: ServicePlanner
    private let chain: CertificateChain

    /// A broker that runs as `nobody`, Postfix and NGINX. Only port 25 needs STARTTLS, and only 2465 has the site.
    init() throws {
        web = try SimulatedServer(.joined, isListed: true)
        chain = try #require(web.loaded)
        planner = ServicePlanner(instance: web.path("nginx.conf"), searchRoot: web.system.path)
        let owners: [(UInt16, String, uid_t)] = [
            (8_883, "broker", 65_534), (2_465, "master", 0), (25, "master", 0), (443, "nginx", 0),
        ]
        planner.listeners = owners.map { port, name, user in
            var listener = Listener(host: "127.0.0.1", port: port)
            listener.processes = [.init(name: name, user: user)]
            return listener
        }
        planner.handshake = { [chain] probe, _ in
            let port = NginxConfiguration.port(of: probe.address.text)
            guard owners.contains(where: { $0.0 == port }), (probe.startTLS == .smtp) == (port == 25) else {
                throw TLSProbe.Failure(reason: "Connection refused", isConnected: false)
            }
            return [chain.leaf]
        }
    }

    private func plan(_ program: String = "broker", _ change: (inout ServiceRequest) -> Void = { _ in }) throws
        -> Service
    {
        var request = ServiceRequest(program: program)
        request.reloadCommand = "true"
        if program == "broker" { (request.user, request.address) = ("nobody", "8883") }
        change(&request)
        return try planner.plan(request, host: "www.example.com", chain: chain)
    }

    @Test func aKnownProgramNeedsNoAddress() throws {
        let probe = try plan("postfix").probe
        #expect(
            probe?.address.text == "127.0.0.1:25" && probe?.startTLS == .smtp && probe?.serverName == "www.example.com")
        #expect(try plan().probe?.startTLS == nil)
    }

    @Test func anotherSiteIsNeitherDisplacedNorTakenForThisOne() throws {
        let other = try MemoryKMS().versions[0].certificate(from: .now, names: ["other.example.com"], by: TestCA("CA"))
        planner.handshake = { _, _ in [other] }
        #expect(throws: CommandFailure.self) { try plan("postfix") }
        #expect(try plan().isPending)
        #expect(throws: CommandFailure.self) { try plan { $0.isGuess = true } }
    }

    @Test func aNewListenerIsNotTested() throws {
        let service = try plan { ($0.address, $0.reloadCommand, $0.isNewListener) = ("9999", "false", true) }
        #expect(service.probe?.address.text == "127.0.0.1:9999")
    }

    @Test func eachMistakeIsRefusedWithItsRemedy() throws {
        let before = web.files
        let mistakes: [(program: String, change: (inout ServiceRequest) -> Void, words: String)] = [
            ("../etc", { _ in }, "lowercase letters"),
            ("nginx", { _ in }, "kmsctl nginx adopt"),
            ("postfx", { _ in }, "Choose haproxy, apache, postfix"),
            ("broker", { $0.user = "no-such-user" }, "specify with --user"),
            ("broker", { $0.user = nil }, "Specify --user nobody"),
            ("broker", { $0.unit = "no-such-unit" }, "no unit no-such-unit.service"),
            ("broker", { $0.address = "9999" }, "add --new-listener"),
            ("broker", { $0.address = "localhost" }, "PORT or HOST:PORT"),
            ("broker", { $0.address = "443" }, "listens on 127.0.0.1:443"),
            ("postfix", { $0.address = "8883" }, "and not postfix"),
            ("broker", { $0.startTLS = .smtp }, "check --address and --starttls"),
            ("haproxy", { _ in }, "it listens on no port"),
            ("broker", { $0.reloadCommand = "exit 3" }, "Correct --reload-command"),
            ("broker", { $0.reloadCommand = "" }, "Correct --reload-command"),
            (
                "broker", { ($0.reloadCommand, $0.isNewListener) = ("no-such-program", true) },
                "Correct --reload-command"
            ),
            ("broker", { [web] in $0.keyFile = web.path("www.key") }, "replaces no other program's file"),
            ("broker", { [web] in $0.certificateFile = web.path("missing/www.crt") }, "Create it"),
        ]
        for (program, change, words) in mistakes {
            let failure = #expect(throws: CommandFailure.self, "\(words)") { try plan(program, change) }
            #expect(failure?.sentence.contains(words) == true, "\(failure?.sentence ?? "")")
        }
        #expect(web.files == before)
    }

    @Test func aHookThatReloadsOnlyServicesIsNoLoss() {
        let hook = Hook(command: "systemctl reload nginx postfix.service && dovecot reload", place: "")
        #expect(hook.onlyControls(["nginx", "postfix", "dovecot"]) && !hook.onlyControls(["nginx", "postfix"]))
    }
}
