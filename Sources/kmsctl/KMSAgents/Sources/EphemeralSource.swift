import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// Keys that are made for this purpose and short-lived certificates that the X.509 CA plugin issues for them. When they
/// are loaded, the KMS has no copy of the key.
package final class EphemeralSource: EntrySource {
    package struct Order {
        var hosts: [String]
        /// Name or id.
        package var plugin: String
        var issuerKey: String
        var issuerCertificate: String
        /// Between the issuer's certificate and the root.
        package var chain: [String]
        /// In seconds.
        var lifetime: Int
        var keyType: EphemeralKey.KeyType
        /// Make a stored key and delete it, also where the KMS has transient ones.
        var storesKey: Bool

        package init(
            hosts: [String], plugin: String, issuerKey: String, issuerCertificate: String, chain: [String],
            lifetime: Int, keyType: EphemeralKey.KeyType, storesKey: Bool
        ) {
            (self.hosts, self.plugin, self.chain, self.lifetime) = (hosts, plugin, chain, lifetime)
            (self.issuerKey, self.issuerCertificate) = (issuerKey, issuerCertificate)
            (self.keyType, self.storesKey) = (keyType, storesKey)
        }
    }

    private let order: Order
    private let rules: CertificateRules
    /// A certificate that is good for a while is kept.
    private let isWatching: Bool
    /// Leftovers have been looked for at this look.
    private var isSwept = false

    package init(_ order: Order, rules: CertificateRules, isWatching: Bool) {
        self.order = order
        self.rules = rules
        self.isWatching = isWatching
    }

    package func hosts() -> [String] {
        isSwept = false
        return order.hosts
    }

    package func plan(_ host: String, held: HeldEntry?, _ kms: any KeyManager) throws -> EntryPlan {
        guard let client = kms as? AdminClient else {
            throw CommandFailure(
                .input,
                "short-lived keys need a plugin of Fortanix DSM or kmsd, but another backend is configured",
                remedy: "Select a Fortanix DSM or kmsd with --endpoint, or load stored keys: kmsctl agent keyval.")
        }
        let issuers = try order.issuers(client, rules.context)
        if isWatching, let certificate = held?.certificate, certificate.untilRenewal > 0,
            try certificate.chain[0].isIssued(by: issuers[0], in: rules.context),
            (try? certificate.check(host: host)) != nil
        {
            return .keep
        }
        // Clients have the root themselves.
        let others = issuers.prefix { !$0.isSelfSigned(in: rules.context) }
        // Checked here as well, so that the CA issues no certificate that cannot be loaded.
        for issuer in others { try rules.checkStrength(issuer, "an intermediate CA certificate") }
        let plugin = try order.pluginID(client)
        return .replace { [self] in
            sweep(client)
            let made = try EphemeralKey.withKey(
                order.keyType, host: host, storesKey: order.storesKey, client, rules.context
            ) { subject in
                try order.issue(host, subject, plugin, client)
            }
            guard
                let leaf = try? KeyFile(Secret(made.answer.utf8), in: rules.context).certificates.first
            else {
                throw CommandFailure.unintelligible("issuing a certificate", client.target)
            }
            let certificate = try Certificate(der: leaf, in: rules.context)
            guard try certificate.isIssued(by: issuers[0], in: rules.context) else {
                throw CommandFailure(
                    .data, "the certificate that the plugin issued is not signed by \"\(order.issuerCertificate)\"",
                    remedy: "Specify the certificate that matches the issuer's key.")
            }
            // A second path can follow the first one's root.
            let found: [Certificate] = try CertificateChain(certificate, candidates: issuers).issuers
            let sent: [Certificate] =
                others.isEmpty ? [] : others + found.filter { one in !others.contains { $0.der == one.der } }
            var entry = try TLSEntry(
                host: host, key: made.key, certificate: try ServerCertificate([certificate] + sent, rules: rules))
            entry.advice = Self.advice(spare: issuers.count - max(1, sent.count))
            return entry
        }
    }

    /// Nothing to remember: an entry is only replaced. Its certificate ends soon by itself, and clients can use it until
    /// then, whatever becomes of the issuer.
    package func confirm(_ host: String) {}

    /// Once a look and not for each host, because it lists all keys. What a killed agent left ends by itself; that it cannot
    /// be listed or deleted is no reason to stop.
    private func sweep(_ client: AdminClient) {
        guard !isSwept else { return }
        isSwept = true
        try? EphemeralKey.deleteLeftovers(client)
    }

    /// - Parameter spare: how many certificates of `--chain` are not sent.
    private static func advice(spare: Int) -> String? {
        guard spare > 0 else { return nil }
        return "note: omitted \(spare) of the --chain certificates, because clients already have the root"
    }

    package func due(_ certificate: ServerCertificate) -> Int? { max(1, certificate.untilRenewal) }
}

extension EphemeralSource.Order {
    /// The issuer's certificate and those above it.
    fileprivate func issuers(_ client: AdminClient, _ context: LibraryContext) throws -> [Certificate] {
        let key = try client.usableObject(issuerKey)
        let certificates = try ([issuerCertificate] + chain).flatMap {
            try client.certificates(try client.usableObject($0), $0, context)
        }
        guard !certificates.isEmpty else {
            throw CommandFailure(.data, "\"\(issuerCertificate)\" holds no certificate")
        }
        let rules = try CertificateRules()
        if let publicKey = key.pubKey,
            try !ServerCertificate(certificates, rules: rules).isOf(publicKey: Array(publicKey))
        {
            throw CommandFailure(
                .data, "\"\(issuerKey)\" is not the key of the certificate \"\(issuerCertificate)\"",
                remedy: "Specify the CA's key and its matching certificate.")
        }
        return certificates
    }

    /// Apps may run plugins that they may not list.
    fileprivate func pluginID(_ client: AdminClient) throws -> String {
        if UUID(uuidString: plugin) != nil { return plugin.lowercased() }
        return try client.plugin(plugin).pluginID
    }

    /// - Returns: PEM.
    fileprivate func issue(
        _ host: String, _ subject: JSONValue, _ plugin: String, _ client: AdminClient
    ) throws -> String {
        // X.509 has 64 characters for a common name; a longer name is in the alternative name alone.
        let name: [String: JSONValue] = host.utf8.count <= 64 ? ["CN": .text(host)] : [:]
        let input: [String: JSONValue] = [
            "subject_dn": .object(name), "subject_key": subject, "issuer_key": .text(issuerKey),
            "issuer_cert": .text(issuerCertificate), "cert_lifetime": .integer(lifetime),
            "dns_names": .array([.text(host)]), "extended_key_usage": .array([.text("serverAuth")]),
        ]
        return try client.send(
            .post, "/sys/v1/plugins/\(AdminClient.escaped(plugin))", body: input, doing: "issuing a certificate",
            as: String.self)
    }
}
