// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSNginx

/// Answers the CA's HTTP challenges, and leaves every other request as it is.
struct HTTPChallenge {
    /// The `server` blocks of one address.
    private struct Listener {
        var defaultServer: Int
        var byName: [String: Int] = [:]
        /// kmsctl does not evaluate regular expressions and trailing wildcards, so any of these blocks may match.
        var withPatterns: [Int] = []
    }

    private let nginx: LocalNginx
    private var listeners: [UInt16: [String: Listener]] = [:]

    var file: String { nginx.directory + "/acme-challenge.inc" }
    private var webroot: String { nginx.directory + "/webroot" }
    var directories: [String] { ["", "/.well-known", "/.well-known/acme-challenge"].map { webroot + $0 } }
    var directive: String { "include \(NginxDirective.quoted(file));" }

    /// It matches only lego's current files, so a redirect and another ACME client keep working.
    var snippet: String {
        """
        # Written by `kmsctl nginx adopt`. It serves the ACME challenges of `kmsctl nginx sync`.
        if (-f \(NginxDirective.quoted(webroot + "$uri"))) {
            rewrite ^ /.kms-acme$uri last;
        }
        location ^~ /.kms-acme/ {
            internal;
            alias \(NginxDirective.quoted(webroot + "/"));
            satisfy any;
            allow all;
        }

        """
    }

    init(_ nginx: LocalNginx) {
        self.nginx = nginx
        for index in nginx.configuration.servers(in: ["http"]) {
            let directives = nginx.configuration.blocks[index].directives
            for words in directives["listen"] ?? [["80"]] where !words.contains("ssl") && !words.contains("quic") {
                let address = NginxConfiguration.address(ofListen: words.first ?? "")
                guard let port = UInt16(address.split(separator: ":").last ?? "") else { continue }
                var listener = listeners[port]?.removeValue(forKey: address) ?? Listener(defaultServer: index)
                if words.contains("default_server") || words.contains("default") { listener.defaultServer = index }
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

    /// If NGINX does not use the port, lego opens it only during a challenge.
    func legoOptions(port: UInt16) -> [String] {
        listeners[port] == nil ? ["--http", "--http.port", ":\(port)"] : ["--http", "--http.webroot", webroot]
    }

    /// The blocks that can get a request for one of these hosts.
    func servers(for hosts: [String], port: UInt16) -> Set<Int> {
        var found: Set<Int> = []
        for host in hosts {
            let forms = [host] + host.indices.filter { host[$0] == "." }.map { "*" + host[$0...] }
            for listener in (listeners[port] ?? [:]).values {
                found.formUnion(
                    forms.compactMap { listener.byName[$0] }.first.map { [$0] } ?? listener.withPatterns + [
                        listener.defaultServer
                    ])
            }
        }
        return found
    }

    func servers(for site: SiteList.Entry) -> Set<Int> {
        site.renewal?.httpPort.map { servers(for: site.hosts, port: $0) } ?? []
    }

    func isIncluded(in server: Int) -> Bool {
        nginx.configuration.blocks[server].directives["include"]?.contains([file]) == true
    }
}
