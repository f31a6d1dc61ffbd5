// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSChains
import KMSClient
import KMSServices
import KMSServing
import KMSSupport
import OpenSSLCrypto
import Testing

/// A program that serves the site of a `SimulatedServer`. Its files are real, and it shares that server's outages.
final class SimulatedProgram: ProgramControl {
    struct Port {
        var loaded: CertificateChain?
        var signer = Signer.kms
        var followsReloads = true
        /// The number of connections that it refuses.
        var refusals = 0
    }

    private unowned let web: SimulatedServer
    /// By number. The record names port 2.
    var ports: [UInt16: Port]
    var loaded: CertificateChain? { ports[2]?.loaded }
    private(set) var loadedCredential = "first"
    /// Those of the present command.
    private(set) var reloads = 0
    private(set) var allReloads = 0
    private(set) var restarts = 0
    /// The machine's credential.
    var credential = "first"
    var failsReloads = false
    /// The `refusals` of each port after a reload.
    var startDelay = 0
    var startSeconds = 0
    var settings = "api_key = \"file:/key\"\n"
    var process = pid_t.max
    let hasHung = false
    let folder: String
    private let name: String

    /// Its record is one of release 0.6.0.
    init(on web: SimulatedServer, named name: String = "mail", isPending: Bool = false, unit: String? = nil) throws {
        self.web = web
        self.name = name
        folder = ModuleSettings.serviceFolder(below: web.system.path) + "/" + name
        ports = [2: Port(loaded: web.loaded)]
        let probe = TLSProbe(try #require(SocketAddress("127.0.0.1:2")), serverName: "www.example.com")
        var record: [String: Any] = [
            "format": 1, "program": name, "stem": "www", "key": "www", "slot": "kms", "host": "www.example.com",
            "nginxConfiguration": web.path("nginx.conf"),
            "user": String(cString: try #require(getpwuid(geteuid())).pointee.pw_name),
            "probe": try JSONSerialization.jsonObject(with: JSONEncoder().encode(probe)), "reloadCommand": "reload",
            "isPending": isPending,
        ]
        record["unit"] = unit
        try PrivateFile.makeFolder(of: folder + "/.")
        try JSONSerialization.data(withJSONObject: record).write(to: URL(filePath: folder + "/www.json"))
        try FileManager.default.copyItem(atPath: web.path("kms/www.pem"), toPath: folder + "/www.pem")
        web.program = self
    }

    var access: ProgramAccess {
        reloads = 0
        var access = ProgramAccess()
        access.control = { _, _ in self }
        access.settings = { [self] in
            var slot = Configuration.Slot()
            (slot.label, slot.apiKey) = ("kms", Secret(credential))
            return SharedSettings(text: settings, in: "/", slots: [slot], provider: "/provider.so")
        }
        access.sockets = { [self] in
            ports.keys.sorted().map { port in
                var socket = Listener(host: "127.0.0.1", port: port)
                (socket.processIDs, socket.units) = ([process], [name])
                return socket
            }
        }
        return access
    }

    var files: [String: Data] {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
        return Dictionary(
            uniqueKeysWithValues: names.map { ($0, FileManager.default.contents(atPath: "\(folder)/\($0)") ?? Data()) })
    }

    /// Returns what brings back its present files and state.
    func snapshot() -> () throws -> Void {
        let (home, copy) = (Path.parent(of: Path.parent(of: folder)), web.system.path + "/snapshot")
        let result = Result { try FileManager.default.copyItem(atPath: home, toPath: copy) }
        return { [self, ports, loadedCredential] in
            try result.get()
            try FileManager.default.removeItem(atPath: home)
            try FileManager.default.moveItem(atPath: copy, toPath: home)
            self.ports = ports
            self.loadedCredential = loadedCredential
        }
    }

    private func load(where follows: (Port) -> Bool) {
        for (number, port) in ports where port.signer == .kms && follows(port) {
            ports[number]?.loaded = (try? CertificateChain(file: folder + "/www.pem")) ?? port.loaded
        }
        for number in ports.keys where startDelay > 0 { ports[number]?.refusals = startDelay }
        loadedCredential = String(
            decoding: files.first { $0.key.hasPrefix("api-key-0") }?.value ?? Data(), as: UTF8.self)
    }

    func reload(watchingWorkers: Bool, seconds: Int) throws(Subprocess.Failure) -> Reload {
        web.onCall()
        defer { web.onCall() }
        guard !failsReloads, !web.rejectsReloads else { throw Subprocess.Failure(reason: "exited with status 1") }
        reloads += 1
        allReloads += 1
        load(where: \.followsReloads)
        return Reload(hasNewWorkers: nil, deadline: Deadline(milliseconds: 0))
    }

    func restart(unit: String) {
        restarts += 1
        load { _ in true }
    }

    func certificates(at probe: TLSProbe, like expected: Certificate) throws(TLSProbe.Failure) -> [Certificate] {
        try handshake(at: probe, like: expected).certificates
    }

    func handshake(at probe: TLSProbe, like expected: Certificate) throws(TLSProbe.Failure) -> (
        certificates: [Certificate], signer: Signer
    ) {
        web.onCall()
        let number = probe.address.port ?? 0
        guard let port = ports[number], port.refusals == 0 else {
            ports[number]?.refusals -= 1
            throw TLSProbe.Failure(reason: "Connection refused", isConnected: false)
        }
        guard let loaded = port.loaded, port.signer != .kms || (web.isKMSUp && web.canSign(loaded)) else {
            throw TLSProbe.Failure(reason: "tlsv1 alert internal error")
        }
        return (loaded.certificates, port.signer)
    }
}
