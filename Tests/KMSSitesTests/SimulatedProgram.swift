// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSChains
import KMSServices
import KMSServing
import KMSSupport
import OpenSSLCrypto
import Testing

/// A program that has moved to the site of a `SimulatedServer`. Its files are real, and it shares that server's outages.
final class SimulatedProgram: ServerControl {
    private unowned let web: SimulatedServer
    /// The files as it has loaded them.
    private(set) var loaded: CertificateChain?
    private(set) var loadedCredential = "first"
    private(set) var reloads = 0
    /// The machine's credential.
    var credential = "first"
    var failsReloads = false
    let folder: String

    init(on web: SimulatedServer) throws {
        self.web = web
        folder = ModuleSettings.serviceFolder(below: web.system.path) + "/mail"
        loaded = web.loaded
        let probe = TLSProbe(try #require(SocketAddress("127.0.0.1:2")), serverName: "www.example.com")
        let record: [String: Any] = [
            "format": 1, "program": "mail", "stem": "www", "key": "www", "slot": "kms", "host": "www.example.com",
            "nginxConfiguration": web.path("nginx.conf"),
            "user": String(cString: try #require(getpwuid(geteuid())).pointee.pw_name),
            "probe": try JSONSerialization.jsonObject(with: JSONEncoder().encode(probe)), "reloadCommand": "reload",
            "isPending": false,
        ]
        try PrivateFile.makeFolder(of: folder + "/.")
        try JSONSerialization.data(withJSONObject: record).write(to: URL(filePath: folder + "/www.json"))
        try FileManager.default.copyItem(atPath: web.path("kms/www.pem"), toPath: folder + "/www.pem")
        web.program = self
    }

    var access: ProgramAccess {
        var access = ProgramAccess()
        access.control = { _ in self }
        access.settings = { [self] _ in [folder + "/api-key-0": Secret(credential)] }
        access.sockets = { [] }
        return access
    }

    var files: [String: Data] {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
        return Dictionary(
            uniqueKeysWithValues: names.map { ($0, FileManager.default.contents(atPath: "\(folder)/\($0)") ?? Data()) })
    }

    /// Returns what brings back its present files and state.
    func snapshot() -> () throws -> Void {
        let copy = web.system.path + "/snapshot"
        let result = Result { try FileManager.default.copyItem(atPath: folder, toPath: copy) }
        return { [self, loaded, loadedCredential] in
            try result.get()
            try FileManager.default.removeItem(atPath: folder)
            try FileManager.default.moveItem(atPath: copy, toPath: folder)
            self.loaded = loaded
            self.loadedCredential = loadedCredential
        }
    }

    var isRunning: Bool { false }
    func test() -> Int { 0 }
    func response(to probe: HTTPProbe) -> HTTPProbe.Response { .unknown }

    func reload(watchingWorkers: Bool, seconds: Int) throws(Subprocess.Failure) -> Reload {
        web.onCall()
        defer { web.onCall() }
        guard !failsReloads, !web.rejectsReloads else { throw Subprocess.Failure(reason: "exited with status 1") }
        reloads += 1
        loaded = (try? CertificateChain(file: folder + "/www.pem")) ?? loaded
        loadedCredential = String(decoding: files["api-key-0"] ?? Data(), as: UTF8.self)
        return Reload(hasNewWorkers: nil, deadline: Deadline(milliseconds: 0))
    }

    func certificates(at probe: TLSProbe, like expected: Certificate) throws(TLSProbe.Failure) -> [Certificate] {
        web.onCall()
        guard let loaded, web.isKMSUp, web.canSign(loaded) else { throw TLSProbe.Failure(reason: "internal error") }
        return loaded.certificates
    }
}
