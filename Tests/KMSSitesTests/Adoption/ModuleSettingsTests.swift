// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSAdmin
import KMSServing
import KMSSites
import TestSupport
import Testing

/// The environment names the configuration, so each test gets a process of its own.
struct ModuleSettingsTests {
    @Test func aServerFileReplacesNothingOfTheOperator() async {
        await #expect(processExitsWith: .success) { try ConfiguredServer().checkAdoptions() }
    }

    @Test func neitherDoesAMoveOrAFallback() async {
        await #expect(processExitsWith: .success) { try ConfiguredServer().checkChanges() }
    }
}

private struct ConfiguredServer {
    private static let marker = "# Added by `kmsctl nginx adopt`.\n"

    private let web: SimulatedServer
    private let folder: ConfigurationFolder
    private let file: ServerFile
    private let options: ConnectionOptions
    /// The lines for the endpoint of the server file, and for another one.
    private let own: String
    private let other: String

    init() throws {
        web = try SimulatedServer(.joined, isListed: true)
        folder = try ConfigurationFolder()
        options = try ConnectionOptions.parse(["--timeout", "1"])
        own = try Self.endpointLine()
        other = try Self.endpointLine()
        let ca = String(decoding: try #require(web.loaded).pem(), as: UTF8.self)
        let keys = "api_key = '\(Self.key(1))'\nsetup_api_key = '\(Self.key(1))'\n"
        let text = "server = 'web1'\nca_certs = \"\"\"\n\(ca)\"\"\"\n" + own + keys
        file = try ServerFile(path: folder.write(text, to: "web1.kms"))
        try folder.write(ca, to: "same.pem")
        try folder.write(Self.key(2), to: "other-key")
        setenv("KMS_PKCS11_CONF", folder.path + "/kms-pkcs11.conf", 1)
    }

    private static func key(_ app: Int) -> String {
        Data("00000000-0000-4000-8000-00000000000\(app):secret".utf8).base64EncodedString()
    }

    /// Its port belongs to this process, and refuses connections.
    private static func endpointLine() throws -> String {
        let descriptor = socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0)
        var address = sockaddr(sa_family: sa_family_t(AF_INET), sa_data: (0, 0, 127, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0))
        var length = socklen_t(MemoryLayout<sockaddr>.size)
        try #require(bind(descriptor, &address, length) == 0)
        getsockname(descriptor, &address, &length)
        let port = Int(UInt8(truncatingIfNeeded: address.sa_data.0)) << 8 | Int(address.sa_data.1) & 255
        return "endpoints = [\"https://127.0.0.1:\(port)\"]\n"
    }

    private var otherKey: String { "api_key = \"file:\(folder.path)/other-key\"\n" }
    private var twoSlots: String { "[[slot]]\nlabel = 'a'\n[[slot]]\nlabel = 'b'\n" }

    private func adoptionFailure() -> String {
        failureMessage { _ = try ServerAccess(file, after: nil, options) }
    }

    func checkAdoptions() throws {
        let refusal = "has another KMS or API key"
        try folder.write(Self.key(1), to: "own-key")
        let ownKey = otherKey.replacing("other-key", with: "own-key")
        let cases = [
            ("", "no failure"), (own, "no failure"), (other, refusal), (own + otherKey, refusal),
            (own + twoSlots, refusal), (other + ownKey, "it lacks the endpoint"),
        ]
        for (configuration, cause) in cases {
            try folder.write(configuration)
            #expect(adoptionFailure().contains(cause), "\(configuration): \(adoptionFailure())")
        }
        try folder.write("")
        for (name, same) in [("api-key", "own-key"), ("ca.pem", "same.pem")] {
            try folder.write(Self.key(2), to: name)
            #expect(adoptionFailure().hasSuffix(name + " exists, and differs from the server file"))
            rename("\(folder.path)/\(same)", "\(folder.path)/\(name)")
            #expect(adoptionFailure() == "no failure")
        }
    }

    func checkChanges() throws {
        try folder.write(Self.key(2), to: "api-key")
        try folder.write("mine", to: "fallback-ca.pem")
        let adopted = Self.marker + other + otherKey.replacing("other-key", with: "api-key")
        let cases: [(ConnectionChange.Kind, String, String)] = [
            (.move, "", "no KMS is configured"), (.move, other + otherKey, "did not write the connection"),
            (.move, "# Mine.\n" + adopted, "has other lines above"),
            (.move, adopted + twoSlots, "did not write the connection"),
            (.fallback, own + otherKey, "uses already"), (.fallback, adopted + twoSlots, "has slots that kmsctl"),
            (.fallback, adopted, "fallback-ca.pem exists"),
        ]
        for (kind, configuration, cause) in cases {
            try folder.write(configuration)
            let message = failureMessage { _ = try ConnectionChange(web.nginx(), file, kind, options) }
            #expect(message.contains(cause), "\(message)")
        }
    }
}
