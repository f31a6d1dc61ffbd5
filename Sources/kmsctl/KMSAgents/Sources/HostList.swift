import CommandSupport
import KMSAdmin
import KMSConfiguration
import KMSSupport

/// A host and the names of its objects in the KMS.
package struct HostObjects {
    var host: String
    package var key: String
    /// A CERTIFICATE object, or an OPAQUE or SECRET object that contains a chain.
    package var certificate: String
    /// Objects with the certificates between the host's own and the root, in this order.
    package var chain: [String]

    package init(host: String, key: String, certificate: String, chain: [String] = []) {
        (self.host, self.key, self.certificate, self.chain) = (host, key, certificate, chain)
    }
}

/// The file of `--hosts-file`: TOML with a `[[host]]` table for each.
package enum HostList {
    package static func read(_ path: String) throws -> [HostObjects] {
        let file = try InputFile.read(path, what: "the hosts file")
        let root: ConfigurationDocument.Table
        do {
            root = try ConfigurationDocument(file).root
        } catch {
            throw failure(path, error.line, "\(error.reason); \(error.remedy)")
        }
        if let other = root.entries.first(where: { $0.key != "host" }) {
            throw failure(path, other.line, "\"\(other.key)\" is unknown; only [[host]] tables are allowed")
        }
        guard case .tables(let tables)? = root["host"]?.value, !tables.isEmpty else {
            throw failure(path, root["host"]?.line ?? 0, "there is no [[host]] table")
        }
        var hosts: [HostObjects] = []
        for table in tables {
            let host = try host(table, path)
            guard !hosts.contains(where: { $0.host == host.host }) else {
                throw failure(path, table.line, "\(host.host) is listed twice")
            }
            hosts.append(host)
        }
        return hosts
    }

    private static func host(_ table: ConfigurationDocument.Table, _ path: String) throws -> HostObjects {
        func text(_ key: String) throws -> String {
            guard let entry = table[key] else { throw failure(path, table.line, "the host has no \"\(key)\"") }
            guard case .text(let text) = entry.value else {
                throw failure(path, entry.line, "\"\(key)\" must be a string")
            }
            guard !text.isEmpty else { throw failure(path, entry.line, "\"\(key)\" is empty") }
            return text
        }
        let known = ["name", "key", "certificate", "chain"]
        if let other = table.entries.first(where: { !known.contains($0.key) }) {
            throw failure(path, other.line, "\"\(other.key)\" is not one of \(known.joined(separator: ", "))")
        }
        let name = try text("name")
        guard let host = HostName.parse(name) else {
            throw failure(path, table["name"]?.line ?? 0, "\"\(name)\" is not a host name")
        }
        var objects = HostObjects(host: host, key: try text("key"), certificate: try text("certificate"))
        switch table["chain"]?.value {
        case nil: break
        case .texts(let names)?: objects.chain = names
        default: throw failure(path, table["chain"]?.line ?? 0, "\"chain\" must be an array of strings")
        }
        return objects
    }

    private static func failure(_ path: String, _ line: Int, _ reason: String) -> CommandFailure {
        CommandFailure(
            .input, (line > 0 ? "\(path):\(line): " : "\(path): ") + reason,
            remedy: "See kmsctl-agent(1) for an example.")
    }
}
