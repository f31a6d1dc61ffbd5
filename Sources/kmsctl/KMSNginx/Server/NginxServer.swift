// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSServing

/// NGINX as one of a machine's servers.
package final class NginxServer: Server {
    package static var name: ServerName { ServerName("NGINX", label: nil) }

    package private(set) var inventory: Inventory
    /// Completes `kmsctl site remove`, and returns the names of the entries and files that it has deleted.
    package var forgetRemovedSites: (_ statuses: [SiteStatus], Observer) throws -> Set<String> = { _, _ in [] }
    package private(set) lazy var challenge: HTTPChallenge = HTTPChallenge(nginx)
    private(set) lazy var challengeTest: ChallengeTest = ChallengeTest(nginx, challenge)
    /// What it has answered in this run, by thumbprint.
    var challenges: [String: ServerReport.Challenges] = [:]

    private(set) lazy var hasSiteList: Bool = PrivateFile.exists(SiteList.path(nginx))
    let credentialFile: String? = PrivateFile.exists(ModuleSettings.keyFile) ? ModuleSettings.keyFile : nil
    private(set) lazy var hasOtherSettings: Bool = (try? ModuleSettings.isOutdated(in: nginx)) == true
    private var wasRunning: Bool = false

    /// The other programs that read the files which the sites had before their adoption.
    private(set) lazy var originalUsers: FileUsers = {
        let files = inventory.sites.flatMap(\.originalEdits).map(\.source)
        let clients = OtherACMEClient.find(near: files, root: nginx.searchRoot).values.joined()
        return FileUsers(nginx, of: files, ignoring: clients.flatMap(\.directories).unique)
    }()

    /// - Parameter chainURL: an adoption's `--chain-url`, before `sites.json` has it.
    package init(_ nginx: LocalNginx, chainURL: String? = nil) throws {
        var list = try SiteList(nginx)
        list.setChainURL(chainURL)
        inventory = try Inventory(nginx, list)
    }

    package var nginx: LocalNginx { inventory.nginx }
    package var name: ServerName { Self.name }
    package var installations: [InstalledSite] { inventory.sites }
    package var directory: String { nginx.directory }
    package var formerKeysFile: String { nginx.file("former-keys.json") }
    package var unit: String? { nginx.isDefault ? "nginx" : nil }
    package var checkCommand: String { "kmsctl nginx check" }
    package var connection: ModuleSettings.Record? { inventory.list.connection }
    package var connectCommand: String? { connection == nil ? nil : nginx.connectCommand }
    /// Whether the operator has given it to kmsctl. Sync edits no other NGINX.
    package var isAdopted: Bool { hasSiteList || installations.contains(where: \.isManaged) }

    /// A container names its sites itself.
    package var followsGroup: Bool {
        connection != nil || (challenge.canEdit && !challenge.installed.nameDirectories.isEmpty)
    }

    /// A search for its workers takes time, and a stopped NGINX can be about to start.
    package var isRunning: Bool {
        wasRunning = wasRunning || nginx.isRunning
        return wasRunning
    }

    package var webServer: WebServer {
        var server = nginx.server
        server.uses = inventory.uses
        return server
    }

    package func target(of site: InstalledSite) -> any DeploymentTarget { webServer }

    package func listeners(of site: InstalledSite, with chain: CertificateChain) -> [SiteListener] {
        inventory.uses.sites(using: site.certificateFile).flatMap { $0.listeners(for: chain) }
    }

    package func refresh() throws {
        inventory = try Inventory(nginx.reread())
        challenge = HTTPChallenge(nginx)
        forgetChallengeTests()
    }

    /// Call it after a change to the names that NGINX answers.
    func forgetChallengeTests() { challengeTest = ChallengeTest(nginx, challenge) }
}

extension Machine {
    /// Its NGINX, for a command that needs one.
    package var nginx: NginxServer {
        get throws {
            if let server = servers.lazy.compactMap({ $0 as? NginxServer }).first { return server }
            throw unreadable.first { $0.name == NginxServer.name }?.cause ?? LocalNginx.lackOfProgram
        }
    }
}
