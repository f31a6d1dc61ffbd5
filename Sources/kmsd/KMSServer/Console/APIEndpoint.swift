internal import GRDB
internal import KMSStore
internal import OpenSSLCrypto

/// Finds the URL at which apps reach the API, for a console that has an address of its own.
struct APIEndpoint: Sendable {
    /// The addresses of `listen`, with the ports that they were bound to.
    let addresses: @Sendable () -> [ListenAddress]
    /// Whether kmsd serves the certificate from its data directory.
    let hasOwnCertificate: Bool

    /// - Parameter authority: the host and port that the browser used.
    func url(authority: String?, _ core: KMSCore) async throws -> String? {
        let addresses = addresses()
        guard let address = addresses.first(where: { !$0.isLoopback && $0.host != "localhost" }) ?? addresses.first
        else { return nil }
        let isWildcard = ServerIdentity.address(address.host)?.allSatisfy { $0 == 0 } ?? false
        guard isWildcard else { return "https://\(address)" }
        let host = try await certifiedName(core) ?? APIEndpoint.host(of: authority ?? "") ?? "localhost"
        return "https://\(ListenAddress(host: host, port: address.port))"
    }

    /// The first DNS name in the certificate that other machines can use.
    private func certifiedName(_ core: KMSCore) async throws -> String? {
        guard hasOwnCertificate,
            let row = try await core.pool.read({ db in try TLSIdentityStore.find(.server, in: db) })
        else { return nil }
        let context = core.engine.context
        for case .dns(let name) in try Certificate(der: row.certificate, in: context).alternativeNames(in: context) {
            if name != "localhost", !name.contains("*") { return name }
        }
        return nil
    }

    private static func host(of authority: String) -> String? {
        let address = (try? ListenAddress(authority)) ?? (try? ListenAddress(authority + ":443"))
        return address.flatMap { ServerNames.isPossible($0.host) ? $0.host : nil }
    }
}
