// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSSupport
import KMSTransport
import TestSupport
import Testing

struct ServerFileTests {
    private static let key = APIKey.text(app: "0f8fad5b-d9cb-469f-a165-70867728950e", secret: "sign")
    private static let setupKey = APIKey.text(app: "7c9e6679-7425-40de-944b-e07fc1f90ae7", secret: "import")
    private static let text = """
        server = "web1"
        endpoints = ["https://a.example", "https://b.example"]
        pinned_public_keys = ["pin"]
        tls_server_name = "kms.example"
        ca_certs = "PEM"
        api_key = "\(key)"
        setup_api_key = "\(setupKey)"

        """

    private func file(_ text: String) throws -> ServerFile {
        let folder = try ConfigurationFolder()
        return try withExtendedLifetime(folder) { try ServerFile(path: folder.write(text)) }
    }

    @Test func theTrustSettingsReachTheWebServer() throws {
        let first = try file(Self.text)
        var rewritten = first
        rewritten.connection = SavedConnection(try first.connection.slot())
        let second = try file(rewritten.content.text)
        let slot = try second.connection.target(key: second.apiKey, proxy: ProxySettings()).slot
        #expect(slot.tls.pins == ["pin"] && slot.tls.serverName == "kms.example")
        #expect(slot.tls.authorities == Array("PEM".utf8) && !slot.tls.addsSystemAuthorities)
        #expect([second.apiKey.text, second.setupKey?.text] == [Self.key, Self.setupKey])
        // The second endpoint is a standby, which would lose a change.
        #expect(slot.endpoints == ["https://a.example"])
        #expect(second.settings.contains("endpoint_choice = \"first_healthy\""))
        #expect(second.isForSameApp(as: Secret(Self.key)) && !second.isForSameApp(as: Secret(Self.setupKey)))
    }

    @Test func aUsedFileHoldsNoCredential() throws {
        let folder = try ConfigurationFolder()
        let path = try folder.write(Self.text)
        #expect(try ServerFile(path: path).removeCredentials())
        let text = String(decoding: try GivenFile(path: path).bytes, as: UTF8.self)
        #expect(!text.contains(Self.key) && !text.contains(Self.setupKey) && ServerFile.exists(at: path, for: "web1"))
        let used = try ServerFile(path: path, installedKeys: [Secret(Self.setupKey), Secret(Self.key)])
        #expect(try used.apiKey.text == Self.key && used.setupKey == nil && used.settings == file(Self.text).settings)
        expect(refusal: "holds no credential") { try ServerFile(path: path, installedKeys: [Secret(Self.setupKey)]) }
        withExtendedLifetime(folder) {}
    }

    @Test func aFileThatWasReplacedMeanwhileKeepsItsCredentials() throws {
        let folder = try ConfigurationFolder()
        let old = try ServerFile(path: folder.write(Self.text, to: "web1.kms"))
        let path = try folder.write(Self.text.replacing(Self.setupKey, with: Self.key), to: "web1.kms")
        expect(refusal: "has changed") { try old.removeCredentials() }
        #expect(try ServerFile(path: path).setupKey?.text == Self.key)
        withExtendedLifetime(folder) {}
    }

    @Test(arguments: [
        ("https://b", "http://b", "no valid endpoints"), (key, "hunter2", "no valid api_key"),
        ("setup_api_key", "#", "no valid setup_api_key"), (setupKey + "\"", setupKey, "line 7 is not TOML"),
    ])
    func aDamagedFileIsRefused(old: String, new: String, cause: String) {
        expect(refusal: cause) { try file(Self.text.replacing(old, with: new)) }
    }
}
