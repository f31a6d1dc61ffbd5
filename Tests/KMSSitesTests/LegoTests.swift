// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSAdmin
import KMSChains
import KMSModel
import KMSRenewal
import KMSServing
import KMSSites
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// What kmsctl gives lego, and what it concludes from lego's output. A script takes lego's place.
struct LegoTests {
    private let folder: ConfigurationFolder
    private let state: RenewalState
    private let chain: CertificateChain

    init() throws {
        folder = try ConfigurationFolder()
        state = try RenewalState(directory: folder.path, key: "www")
        let leaf = try PrivateKey.generateEC(.nistP256, in: TestContext.get()).certificate(from: ManualClock().time)
        chain = try CertificateChain(leaf, candidates: [])
        let script = """
            #!/bin/sh
            [ "$1" != --version ] || { echo "lego version $LEGO_TEST_VERSION linux"; exit; }
            echo "$*" >"${0%/*}/arguments"
            export -p >"${0%/*}/environment"
            echo "$LEGO_TEST_OUTPUT"
            exit "$LEGO_TEST_STATUS"
            """
        try folder.install(script, as: "lego")
    }

    private func lego(
        _ options: String = "--http", version: Int = 4, minor: Int = 9, prints output: String = "", status: Int = 0
    )
        throws -> Lego
    {
        let variables = [
            "PATH": folder.path, "LEGO_TEST_VERSION": "\(version).\(minor).0", "LEGO_TEST_OUTPUT": output,
            "LEGO_TEST_STATUS": "\(status)", "FORTANIX_API_KEY": "a", "KMSCTL_PASSWORD": "a", "VAULT_TOKEN": "a",
            "AWS_SECRET_ACCESS_KEY": "a", "ZONE_TOKEN": "a",
        ]
        let words = ["--server", "https://127.0.0.1:1/dir", "--email", "a@example.com"] + (options.shellWords ?? [])
        return ACMESettings(options: try LegoOptions(words, variables: variables), stateDirectory: folder.path).lego
    }

    @discardableResult
    private func order(with lego: Lego) throws -> Validation {
        try lego.checkReady()
        let kms = try MemoryKMS()
        let request = try CSR(for: chain.names, key: kms.key("www"), kms)
        return try state.withScratchDirectory { try lego.order(request, for: chain.names, in: $0) }
    }

    private func recorded(_ name: String) throws -> String {
        try String(contentsOfFile: "\(folder.path)/\(name)", encoding: .utf8)
    }

    @Test(arguments: [
        ("--http", []), ("--dns rfc2136", ["ZONE_TOKEN"]), ("--dns route53", ["AWS_SECRET_ACCESS_KEY", "ZONE_TOKEN"]),
    ])
    func legoGetsTheCSRAndNoCredentialOfTheKMS(options: String, inherited: [String]) throws {
        #expect(try order(with: lego(options)) == .complete)
        let environment = try recorded("environment")
        let secrets = ["AWS_SECRET_ACCESS_KEY", "FORTANIX_API_KEY", "KMSCTL_PASSWORD", "VAULT_TOKEN", "ZONE_TOKEN"]
        #expect(secrets.filter { environment.contains($0 + "=") } == inherited)
        let directory = folder.path + "/kmsctl-renew/scratch"
        let account = "--server https://127.0.0.1:1/dir --email a@example.com"
        #expect(
            try recorded("arguments")
                == "--path \(directory) --csr \(directory)/request.csr \(account) \(options) --cert.timeout=300 run\n")
    }

    @Test(arguments: [
        (
            #"msg=Retry. error="acme: error: 429 :: POST :: u :: urn:ietf:params:acme:error:rateLimited :: later" duration=1d10h"#,
            122_400
        ),
        (
            #"msg=Retry. error="acme: error: 503 :: POST :: u :: urn:lego:params:acme:error:unmarshal" duration=1m29s336ms499138ns"#,
            89
        ),
        (#"msg="Validation retrying." error="no response (status=pending)" duration=1h31m20s199ms218406ns"#, 5_480),
        (#"msg="Validation retrying." error="no response (status=pending)" duration=1m15s"#, 0),
        (#"msg=Retry. error="acme: error: 500" duration=250ms"#, 0),
    ])
    func aLongWaitOfLego5EndsTheOrder(line: String, seconds: Int64) throws {
        let error = #expect(throws: (any Error).self) {
            try order(with: lego(version: 5, minor: 10, prints: "level=DEBUG " + line, status: 1))
        }
        #expect((error as? OrderDeferral)?.seconds ?? 0 == seconds)
    }

    /// With these, lego would generate a key of its own, or write to another directory.
    @Test(arguments: ["--domains a", "-d a", "--csr=a", "--path a", "renew", "--allow-downgrade"])
    func anOptionThatBypassesKmsctlIsRefused(words: String) {
        #expect(throws: (any Error).self) { try LegoOptions(words.shellWords ?? [], variables: [:]) }
    }

    @Test func theOutputDecidesTheResult() throws {
        let error = "urn:ietf:params:acme:error:"
        #expect(try order(with: lego(prints: "authorization already valid; skipping challenge")) == .reused)
        #expect(
            failureMessage { try order(with: lego(status: 1)) }.hasPrefix(
                "the CA at https://127.0.0.1:1/dir does not respond"))
        #expect(
            failureMessage { try order(with: lego(prints: error + "dns :: no record", status: 1)) }.hasPrefix(
                "the CA reports dns: no record"))
        #expect(
            failureMessage { try order(with: lego(prints: error + "rateLimited :: wait", status: 1)) }.contains(
                "rate limit is reached"))
        #expect(failureMessage { try order(with: lego(version: 6)) }.hasSuffix("is not supported"))
    }

    @Test(arguments: [(4, 1, false), (4, 5, true), (5, 2, false), (5, 3, true)])
    func aLegoThatCannotTestFailsTheSetupButStillRenews(major: Int, minor: Int, canTest: Bool) throws {
        let client = try lego(version: major, minor: minor)
        #expect(failureMessage { try client.checkInstallation() }.contains("too old") == !canTest)
        #expect(try order(with: client) == .complete)
    }

    @Test(arguments: ["/sbin:/bin:/usr/sbin:/usr/bin", "/usr/bin:/bin", "/own:/usr/bin:/usr/local/bin"])
    func legoIsSearchedAsATimerWould(path: String) throws {
        let folders = try LegoOptions([], variables: ["PATH": path]).searchPath.split(separator: ":")
        #expect(folders.filter { ["/usr/local/bin", "/usr/bin"].contains($0) } == ["/usr/local/bin", "/usr/bin"])
        #expect((folders.first == "/own") == path.hasPrefix("/own"))
    }

    @Test func gosSyntaxIsNoPartOfTheCAsError() throws {
        let line =
            #"&fmt.wrapError{msg:"urn:ietf:params:acme:error:serverInternal :: busy", err:(*acme.ProblemDetails)(0xc0f50)}"#
        let message = failureMessage { try order(with: lego(version: 4, prints: line, status: 1)) }
        #expect(message.contains(": busy; "), "\(message)")
    }

    @Test func theQuotingOfLego5IsNoPartOfTheCAsError() throws {
        let line = #"level=ERROR msg=Error error="[a.test: urn:ietf:params:acme:error:dns :: no record]""#
        let message = failureMessage { try order(with: lego(version: 5, prints: line, status: 1)) }
        #expect(message.contains(": no record; "), "\(message)")
    }

    @Test(arguments: [("unauthorized", true), ("serverInternal", false), ("rateLimited", false)])
    func onlyTheCAsOwnRefusalEndsTheAttemptsToRevoke(problem: String, isFinal: Bool) throws {
        let client = try lego(version: 4, prints: "urn:ietf:params:acme:error:\(problem) :: no")
        let failure = #expect(throws: CommandFailure.self) { try state.revoke(chain, reason: 1, with: client) }
        #expect((failure?.cause == .refusedRevocation) == isFinal)
    }

    @Test(arguments: [(4, 1), (5, 4)])
    func aRevocationNeedsTheCAsConfirmation(version: Int, reason: Int) throws {
        let message = failureMessage { try state.revoke(chain, reason: reason, with: lego(version: version)) }
        #expect(message.hasSuffix("the CA did not confirm the revocation") && !state.isRevoked(chain))
        try state.revoke(chain, reason: reason, with: lego(version: version, prints: "Certificate was revoked."))
        #expect(try state.isConfirmedRevoked(chain) && recorded("arguments").hasSuffix("--keep --reason \(reason)\n"))
        let marks = try FileManager.default.contentsOfDirectory(atPath: folder.path + "/kmsctl-renew")
        #expect(marks.contains(chain.publicKeyDigest + ".compromised") == (reason == 1))
    }

    private func checkSiteVariables() throws {
        let web = try SimulatedServer(.adoptedWithRenewal, isListed: true)
        let shared = try folder.write("A=shared\nB=shared\nC=shared\n", to: "nginx-sync.conf")
        setenv("KMSCTL_OPTIONS_FILE", shared, 1)
        setenv("D", "shell", 1)
        mkdir(folder.path + "/nginx-sync.d", 0o700)
        try folder.write("E=other\n", to: "nginx-sync.d/shop.example.com.conf")
        try folder.write("B=own\nC_FILE=own\n", to: "nginx-sync.d/WWW.example.com.conf")
        var variables: [String: String] = [:]
        var host = try web.machineSettings()
        host.session = { _ in web.session() }
        host.acmeClient = { settings in
            variables = Mirror(reflecting: settings.options).descendant("variables") as? [String: String] ?? [:]
            return web
        }
        web.clock.advance(days: 70)
        let machine = try Machine(web.nginx(), host)
        _ = try RenewingSync(machine, SiteSync.Options()) { try machine.syncedSites() }.run()
        #expect(["A", "B", "C", "C_FILE", "D", "E"].map { variables[$0] } == ["shared", "own", nil, "own", nil, nil])
        try folder.write("LEGO_OPTIONS=--http\n", to: "nginx-sync.d/WWW.example.com.conf")
        web.clock.advance(days: 70)
        #expect(try web.sync()?.failure?.message.contains("sets LEGO_OPTIONS") == true)
    }

    @Test func aSiteGetsTheVariablesOfItsOwnFileAndNoneOfTheShell() async {
        // The test changes the environment, so it gets a process of its own.
        await #expect(processExitsWith: .success) { try LegoTests().checkSiteVariables() }
    }

    @Test func onlyItsOwnerReadsAnAccountKey() throws {
        let file = try "/accounts/kmsctl-imported/\(ACMEAccount.generate(inState: folder.path).id).key"
        for (path, mode) in [(file, 0o600), ("/accounts", 0o700)] {
            #expect(
                try FileManager.default.attributesOfItem(atPath: folder.path + path)[.posixPermissions] as? Int == mode)
        }
    }
}

extension ConfigurationFolder {
    func install(_ script: String, as name: String) throws {
        // A file that this process has written can still be open in a concurrent test's child, and would not start.
        let command = ["install", try write(script, to: "script"), "\(path)/\(name)"]
        try Subprocess.run(command, environment: .basic, seconds: 600)
    }
}
