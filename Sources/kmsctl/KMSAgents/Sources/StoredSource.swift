import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import OpenSSLCrypto

/// Keys and certificates that the KMS keeps: security objects by name.
package final class StoredSource: EntrySource {
    private let list: () throws -> [HostObjects]
    private let rules: CertificateRules
    private var objects: [String: HostObjects] = [:]
    private var withdrawals = Withdrawals()
    /// Subjects of the root certificates in the KMS, once somebody has asked for them at this look.
    private var roots: [Certificate]?

    /// - Parameter list: asked before each pass.
    package init(rules: CertificateRules, list: @escaping () throws -> [HostObjects]) {
        self.rules = rules
        self.list = list
    }

    package func hosts() throws -> [String] {
        let list = try list()
        roots = nil
        objects = Dictionary(list.map { ($0.host, $0) }) { first, _ in first }
        return list.map(\.host)
    }

    package func plan(_ host: String, held: HeldEntry?, _ client: any KeyManager) throws -> EntryPlan {
        guard let names = objects[host] else { throw CommandFailure(.input, "\(host) is not in the list") }
        do {
            let plan = try plan(names, held, client)
            withdrawals.interrupt(host)
            return plan
        } catch let failure as CommandFailure where failure.isAbsence {
            throw withdrawals.judge(failure, host, client)
        } catch {
            withdrawals.interrupt(host)
            throw error
        }
    }

    package func confirm(_ host: String) { withdrawals.confirm(host) }

    private func plan(_ names: HostObjects, _ held: HeldEntry?, _ client: any KeyManager) throws -> EntryPlan {
        let host = names.host
        let key = try client.usableObject(names.key)
        let others = try ([names.certificate] + names.chain).flatMap { name in
            try client.certificateObjects(name).map { (name, $0) }
        }
        withdrawals.plan(host, Dictionary([(names.key, key)] + others) { first, _ in first })
        guard key.objType.isAsymmetric, let publicKey = key.pubKey, !key.publicOnly else {
            throw CommandFailure(
                .data, "\"\(names.key)\" is not a private key", remedy: "Specify the host's private key.")
        }
        if others.first?.1.chainStanding == .snapshot {
            throw CommandFailure.outdatedChain(ofKey: names.key, server: nil)
        }
        var chain = try others.flatMap { try client.certificates($1, $0, rules.context) }
        if chain.count == 1,
            let stored = try? CertificateChain(value: others[0].1.value, metadata: others[0].1.customMetadata)
        {
            let whole = Replacement(of: nil, by: stored, rules: rules)
            if whole.flaw == nil { chain = whole.chain.certificates }
        }
        let certificate = try ServerCertificate(chain, rules: rules)
        guard certificate.isOf(publicKey: Array(publicKey)) else { throw CommandFailure.keyMismatch }
        try certificate.check(host: host)
        if let held, held.certificate.isSame(as: certificate) { return .keep }
        // A standby may be outdated, so its certificate must not replace one that expires later.
        if let held, client.isAtFallbackNode, held.certificate.remaining > certificate.remaining { return .keep }
        try client.checkExportable(key, names.key)
        return .replace { [self] in
            let key = try client.exportKey(key.descriptor(names.key), rules.context)
            var entry = try TLSEntry(host: host, key: key, certificate: certificate)
            entry.advice = advice(certificate, client)
            return entry
        }
    }

    /// Clients refuse a server that does not send the intermediates. Only a root among the KMS's certificates shows that
    /// there are none.
    private func advice(_ certificate: ServerCertificate, _ client: any KeyManager) -> String? {
        let leaf = certificate.chain[0]
        guard certificate.chain.count == 1, !leaf.isSelfSigned(in: rules.context) else { return nil }
        let roots = roots ?? readRoots(client)
        self.roots = roots
        guard !roots.contains(where: leaf.namesIssuer) else { return nil }
        return "warning: it is loaded without a chain; if an intermediate CA issued it, clients will reject it: "
            + client.chainRemedy
    }

    private func readRoots(_ client: any KeyManager) -> [Certificate] {
        let objects = (try? client.allCertificates()) ?? []
        return objects.compactMap { $0.rootCertificate(in: rules.context) }
    }

    /// Close to the end, more often: a renewed certificate must not come too late.
    package func due(_ certificate: ServerCertificate) -> Int? {
        certificate.isNearEnd ? max(1, certificate.remaining / 4) : nil
    }
}
