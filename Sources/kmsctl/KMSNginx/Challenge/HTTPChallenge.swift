// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSFleet
import KMSHealth
import KMSRenewal
import KMSServing
import KMSSupport

/// Which `server` blocks get the CA's HTTP challenges, and the files with which they answer.
package struct HTTPChallenge {
    /// The `server` blocks of one address.
    private struct Listener {
        var defaultServer: Int
        var byName: [String: Int] = [:]
        /// kmsctl does not evaluate regular expressions and trailing wildcards, so any of these blocks may match.
        var withPatterns: [Int] = []
        var usesProxyProtocol: Bool = false

        /// The blocks that can get a request for this host.
        func servers(for host: String) -> [Int] {
            let forms = [host] + host.indices.filter { host[$0] == "." }.map { "*" + host[$0...] }
            guard let named = forms.compactMap({ byName[$0] }).first else { return withPatterns + [defaultServer] }
            return [named]
        }
    }

    /// An address of this machine, and the blocks that can get a host's requests there.
    struct Route: Hashable {
        let address: String
        let servers: [Int]
    }

    private let nginx: LocalNginx
    private var listeners: [UInt16: [String: Listener]] = [:]

    /// The index of each `server` block of `http` that has a TLS listener, by its position among all `server` blocks.
    private var tlsServers: [Int: Int] = [:]
    private var tlsBlocks: Set<Int> = []
    private let webroot: String

    /// The path and the content of the snippet.
    package let file: String
    package let installed: ChallengeSnippet
    package let names: ChallengeNames
    /// A container's configuration is part of its image or manifest.
    let canEdit: Bool = !ContainerStart.isInContainer

    package var directories: [String] { ["", "/.well-known", "/.well-known/acme-challenge"].map { webroot + $0 } }
    package var directive: String { "include \(NginxDirective.quoted(file));" }
    var isIncludedAnywhere: Bool { nginx.configuration.directives.contains(where: isInclude) }
    package var isSnippetMissing: Bool { !Path.isTaken(file) && isIncludedAnywhere }

    /// - Parameter renewers: nil keeps those of the installed snippet.
    package func snippet(withWebroot: Bool, renewers: [RenewerRecord]?) -> ChallengeSnippet {
        var snippet = ChallengeSnippet()
        snippet.webroot = withWebroot ? webroot : nil
        let directories = renewers?.map { names.directory(of: $0.thumbprint) }.unique.sorted()
        snippet.nameDirectories = directories ?? installed.nameDirectories
        let hasCaptures = nginx.configuration.arguments(of: "server_name").joined().contains {
            $0.hasPrefix("~") && $0.contains("(")
        }
        snippet.keepsCaptures = hasCaptures && !snippet.nameDirectories.isEmpty
        return snippet
    }

    package func write(_ snippet: ChallengeSnippet, in transaction: FileTransaction) throws {
        try transaction.makeDirectory(Path.parent(of: file))
        if snippet.webroot != nil { try directories.forEach(transaction.makeDirectory) }
        try transaction.write(Array(snippet.text.utf8), to: file)
    }

    /// - Parameter stateDirectory: for an adoption, which writes the snippet with a webroot beside that directory.
    package init(_ nginx: LocalNginx, stateDirectory: String? = nil, keepsWebroot: Bool = true) {
        self.nginx = nginx
        let name = NginxConfiguration.challengeFileName
        file = canEdit ? nginx.file(name) : "\(ContainerStart.directory)/\(name)".realPath
        installed = ChallengeSnippet(file: file)
        names = ChallengeNames(nginx, snippet: installed)
        let current = keepsWebroot ? installed.webroot : nil
        webroot = current ?? stateDirectory.map { Self.webroot(beside: $0, nginx) } ?? nginx.file("webroot")
        let ordinals = nginx.configuration.serverOrdinals
        for index in nginx.configuration.servers(in: ["http"]) {
            let directives = nginx.configuration.blocks[index].directives
            if let ordinal = ordinals[index], directives["listen"]?.contains(where: { $0.contains("ssl") }) == true {
                tlsServers[ordinal] = index
                tlsBlocks.insert(index)
            }
            for words in directives["listen"] ?? [["80"]] where !words.contains("ssl") && !words.contains("quic") {
                let address = NginxConfiguration.address(ofListen: words.first ?? "")
                guard let port = NginxConfiguration.port(of: address) else { continue }
                var listener = listeners[port]?.removeValue(forKey: address) ?? Listener(defaultServer: index)
                if words.contains("default_server") || words.contains("default") { listener.defaultServer = index }
                if words.contains("proxy_protocol") { listener.usesProxyProtocol = true }
                for name in (directives["server_name"] ?? []).joined().map({ $0.lowercased() }) {
                    if name.hasPrefix("~") || name.hasSuffix("*") || name == "$hostname" {
                        listener.withPatterns.append(index)
                    }
                    for form in name.hasPrefix(".") ? ["*" + name, String(name.dropFirst())] : [name]
                    where listener.byName[form] == nil {
                        listener.byName[form] = index
                    }
                }
                listeners[port, default: [:]][address] = listener
            }
        }
    }

    /// The state directory itself is private, because it has the account keys.
    private static func webroot(beside stateDirectory: String, _ nginx: LocalNginx) -> String {
        let path = stateDirectory.realPath + "-webroot"
        let parent = Path.parent(of: path)
        let isPublic = sequence(first: parent) { $0 == "/" ? nil : Path.parent(of: $0) }.allSatisfy { directory in
            var status = stat()
            return stat(directory, &status) == 0 && status.st_mode & S_IXOTH != 0
        }
        // Only root's NGINX gives its workers another user.
        let hasOwnWorkers = geteuid() != 0 || nginx.configuration.values(of: "user") == ["root"]
        let isReadable = isPublic || (hasOwnWorkers && PrivateFile.exists(parent))
        let isUsable = isReadable && !path.contains("$")
        return isUsable ? path : RenewalState.defaultDirectory + "-webroot"
    }

    package func listens(on port: UInt16) -> Bool { listeners[port] != nil }

    /// The blocks that answer a site's challenges. A CDN or load balancer can redirect the CA to HTTPS, so these include
    /// the site's own TLS blocks.
    package func receivers(of hosts: [String], port: UInt16, own blocks: [Int]) -> Set<Int> {
        servers(for: hosts, port: port).union(tlsBlocks.intersection(blocks))
    }

    package func tlsServers(with uses: [KeySurvey.Use]) -> [Int] { uses.compactMap { tlsServers[$0.server] } }

    /// The TLS blocks that use one of these key files.
    package func tlsServers(using files: Set<String>) -> [Int] {
        let configuration = nginx.configuration
        return tlsServers.values.filter { index in
            configuration.values(of: "ssl_certificate_key", in: configuration.blocks[index]).contains {
                files.contains(configuration.resolve($0).realPath)
            }
        }
    }

    /// If NGINX does not use the port, lego opens it only during a challenge.
    package func legoOptions(port: UInt16) -> [String] {
        listens(on: port) ? ["--http", "--http.webroot", webroot] : ["--http", "--http.port", ":\(port)"]
    }

    /// The blocks that can get a request for one of these hosts.
    package func servers(for hosts: [String], port: UInt16) -> Set<Int> {
        Set((listeners[port] ?? [:]).values.flatMap { hosts.flatMap($0.servers) })
    }

    /// The ways by which a plain request from this machine reaches the host.
    func routes(of host: String, port: UInt16) -> [Route] {
        let all = listeners[port] ?? [:]
        return all.sorted { $0.key < $1.key }.compactMap { address, listener in
            guard !listener.usesProxyProtocol,
                let local = NginxConfiguration.localAddress(for: address, isNamed: { all[$0] != nil }),
                SocketAddress(local)?.isLocal == true
            else { return nil }
            return Route(address: local, servers: listener.servers(for: host))
        }
    }

    package func servers(for site: SiteList.Entry) -> Set<Int> {
        site.renewal?.httpPort.map { servers(for: site.hosts, port: $0) } ?? []
    }

    package func isInclude(_ directive: NginxDirective) -> Bool {
        directive.name == "include" && directive.value.hasSuffix(NginxConfiguration.challengeFileName)
            && nginx.configuration.resolve(directive.value).realPath == file
    }

    package func isIncluded(in server: Int) -> Bool {
        let block = nginx.configuration.blocks[server]
        return block.directives["include"] != nil
            && nginx.configuration.directives("include", in: block).contains(where: isInclude)
    }

    /// Returns a line for each edit.
    package func addIncludes(to servers: Set<Int>, _ editor: inout ConfigurationEditor) -> [String] {
        servers.sorted().filter { !isIncluded(in: $0) }.compactMap { server in
            guard let first = nginx.configuration.blocks[server].first else { return nil }
            editor.insert(directive, before: first)
            return "\(first.file): add \(directive)"
        }
    }

    package static func lackOfListener(on port: UInt16, _ code: CommandFailure.Code) -> CommandFailure {
        CommandFailure(
            code, "NGINX does not listen on port \(port), so it cannot answer the CA's challenges",
            remedy:
                "Add a server block with `listen \(port);`, and reload NGINX. If challenges arrive at another port, repeat `kmsctl renewer setup` with --http-port."
        )
    }

    /// Why the renewer's challenge for one of these hosts would fail at this server.
    package func gap(for hosts: [String], of renewer: RenewerRecord) -> CommandFailure? {
        let port = renewer.httpPort
        guard listens(on: port) else { return Self.lackOfListener(on: port, .input) }
        let sync = "Run `\(SyncTimer.command(with: nginx.option))`."
        guard servers(for: hosts, port: port).allSatisfy(isIncluded) else {
            return CommandFailure(
                .input,
                "a server block on port \(port) lacks `\(directive)`, so it does not answer the CA's challenges",
                remedy: canEdit ? sync : "Add it as the block's first line.")
        }
        guard !names.isInSnippet(renewer.thumbprint) else { return nil }
        return CommandFailure(.input, "NGINX does not answer the challenges of the renewer's account", remedy: sync)
    }
}
