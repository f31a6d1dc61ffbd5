// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import FoundationEssentials
internal import Hummingbird
internal import KMSChains
internal import KMSStore
internal import NIOPosix
internal import OpenSSLCrypto

/// POST /crypto/v1/chains/check: judges a new chain as kmsctl does, and returns the fields that store it.
///
/// It reads and changes no object, so the request that stores the chain keeps its permissions and approvals.
struct ChainController {
    let core: KMSCore

    private struct Stored: Decodable {
        let value: Data?
        let custom_metadata: [String: String]?
    }

    private struct Check: Decodable {
        let certificates: [Data]
        let pub_key: Data?
        let current: Stored?
        let allow_downgrade: Bool?
    }

    private struct Verdict: Encodable {
        let value: Data?
        let custom_metadata: [String: String]
        let downgrade: String?
        let notice: String?
    }

    private static var maxCertificates: Int { 32 }

    func addRoutes(to routes: RouteTable) {
        routes.on(.post, "/crypto/v1/chains/check") { request, _, _ in
            let body = try await request.json(Check.self)
            return try .json(try await core.blocking.runIfActive { try verdict(body) })
        }
    }

    private func verdict(_ body: Check) throws -> Verdict {
        let context = core.engine.context
        guard body.certificates.count <= Self.maxCertificates,
            ChainMetadata.issuers(in: body.current?.custom_metadata)?.count ?? 0 <= Self.maxCertificates,
            let all = try? body.certificates.map({ try Certificate(der: Array($0), in: context) }), !all.isEmpty
        else { throw KMSError.badRequest("A chain must have 1 to \(Self.maxCertificates) X.509 certificates") }
        var leaf = Certificate.leaf(among: all, in: context)
        if let key = body.pub_key.map({ PublicKey.normalized(Array($0), in: context) }) {
            leaf = all.first { PublicKey.normalized($0.subjectPublicKeyInfo, in: context) == key }
        }
        guard let leaf else { throw KMSError.badRequest("The certificate belongs to another key") }
        let current = [body.current?.custom_metadata, nil].lazy.compactMap {
            try? CertificateChain(value: body.current?.value, metadata: $0, in: context)
        }.first
        var replacement = Replacement(
            of: current, by: try CertificateChain(leaf, candidates: all, in: context),
            rules: CertificateRules(in: context))
        if body.allow_downgrade == true { replacement.allowDowngrade() }
        let material = replacement.chain.material()
        let kept = body.current?.custom_metadata?.filter { !ChainMetadata.isField($0.key) } ?? [:]
        return Verdict(
            value: material.value, custom_metadata: kept.merging(material.customMetadata ?? [:]) { _, new in new },
            downgrade: replacement.downgrade.map { "\($0.message). \($0.remedy)" },
            notice: try replacement.notice ?? replacement.chain.brokenLink())
    }
}
