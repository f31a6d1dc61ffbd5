import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSSupport
import KMSTransport

/// A key-value zone of NGINX Plus: host name to key and certificates, in NGINX's shared memory.
final class KeyvalStore: EntryStore {
    let name: String
    private let api: NginxAPI
    /// `/9/http/keyvals/zone`, of the version that NGINX has.
    private var path = ""

    init(zone: String, api: NginxAPI) {
        name = zone
        self.api = api
    }

    func open() throws {
        let response = try api.send(.get, "/")
        guard response.status == 200 else { throw api.failure(response, doing: "reading the API versions") }
        guard let versions = try? JSONDecoder().decode([Int].self, from: Data(response.body)),
            let newest = versions.max(), newest > 0
        else {
            throw CommandFailure(
                .invalidResponse, "\(api.address) did not return a list of NGINX Plus API versions",
                remedy: "Check --nginx: it must be the address of the server with `location /api { api write=on; … }`.")
        }
        path = "/\(newest)/http/keyvals/\(AdminClient.escaped(name))"
    }

    func held(_ host: String) throws -> Secret? {
        var response = try api.send(.get, "\(path)?key=\(AdminClient.escaped(host))")
        defer { response.body.withUnsafeMutableBytes { Secret.wipe($0) } }
        if response.status == 404, NginxAPI.problem(response)?.code == "KeyvalKeyNotFound" { return nil }
        guard response.status == 200 else { throw api.failure(response, doing: "reading zone \"\(name)\"") }
        guard let values = try? JSONDecoder().decode([String: String].self, from: Data(response.body)) else {
            throw CommandFailure(
                .invalidResponse, "reading zone \"\(name)\": the response is not a set of keys and values")
        }
        // NGINX compares keys without regard to case.
        return values.first { $0.key.lowercased() == host }.map { Secret($0.value) }
    }

    /// POST makes an entry and PATCH changes one; between the two another agent may have made or removed it.
    func put(_ entry: TLSEntry) throws {
        let body = Self.json(entry.host, entry.pem)
        for _ in 0..<3 {
            let added = try api.send(.post, path, body: body)
            if added.status == 201 { return }
            guard added.status == 409 else { throw api.failure(added, doing: "adding to zone \"\(name)\"") }
            if try change(body, doing: "changing zone \"\(name)\"") { return }
        }
        throw CommandFailure(
            .temporary, "zone \"\(name)\": another agent keeps creating and removing this entry",
            remedy: "Assign each host to only one agent.")
    }

    /// A zone with `timeout=` drops an entry that is not written again. If it has just done so, the next poll loads it.
    func refresh(_ host: String) throws {
        guard let value = try held(host) else { return }
        try change(Self.json(host, value), doing: "refreshing zone \"\(name)\"")
    }

    func remove(_ host: String) throws {
        try change(Secret("{\"\(host)\":null}"), doing: "removing from zone \"\(name)\"")
    }

    /// - Returns: false if the zone has no such entry.
    @discardableResult
    private func change(_ body: Secret, doing: String) throws -> Bool {
        let response = try api.send(.patch, path, body: body)
        if response.status == 404, NginxAPI.problem(response)?.code == "KeyvalKeyNotFound" { return false }
        guard response.status == 204 else { throw api.failure(response, doing: doing) }
        return true
    }

    func commit() {}

    /// Written here and not by an encoder, which would leave copies of the key behind. Host names need no escapes.
    private static func json(_ host: String, _ pem: Secret) -> Secret {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(host.utf8.count + pem.count * 6 + 8)
        bytes += Array("{\"\(host)\":\"".utf8)
        pem.withBytes { text in
            for byte in text {
                if byte == UInt8(ascii: "\n") {
                    bytes += [UInt8(ascii: "\\"), UInt8(ascii: "n")]
                } else if byte < 0x20 || byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\") {
                    bytes += "\\u00\(Hex.text([byte]))".utf8
                } else {
                    bytes.append(byte)
                }
            }
        }
        bytes += Array("\"}".utf8)
        return Secret(copying: &bytes)
    }
}
