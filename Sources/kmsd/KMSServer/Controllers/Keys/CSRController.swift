// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import FoundationEssentials
internal import Hummingbird
internal import KMSModel
internal import KMSStore
internal import OpenSSLCrypto

/// POST /crypto/v1/keys/{kid}/csr: a CSR for a stored key.
struct CSRController {
    let core: KMSCore

    private struct Names: Decodable {
        var dnsNames: [String]?
        var addresses: [String]?
        /// The certificate whose subject is kept.
        var replaces: Data?

        enum CodingKeys: String, CodingKey {
            case dnsNames = "dns_names"
            case addresses = "ip_addresses"
            case replaces
        }
    }

    func addRoutes(to routes: RouteTable) {
        routes.on(.post, "/crypto/v1/keys/:kid/csr") { request, context, principal in
            let body = try await request.json(Names.self)
            let names = try AlternativeNames(dnsNames: body.dnsNames ?? [], addresses: body.addresses ?? []).all
            guard (1...100).contains(names.count) else {
                throw KMSError.badRequest("A CSR needs between 1 and 100 DNS names or IP addresses")
            }
            let replaced = body.replaces.flatMap { try? Certificate(der: Array($0), in: core.engine.context) }
            guard (replaced == nil) == (body.replaces == nil) else {
                throw KMSError.badRequest("Field \"replaces\" is not an X.509 certificate")
            }
            return try .json(["csr": try await sign(names, replacing: replaced, context, principal)])
        }
    }

    private func sign(
        _ names: [AlternativeName], replacing replaced: Certificate?, _ context: KMSContext, _ principal: Principal
    ) async throws -> String {
        let key = try await core.key(SobjectDescriptor(kid: context.kid), for: .sign, by: principal)
        guard key.privateKey != nil, let publicKey = key.publicKey else {
            throw KMSError.badRequest("The object has no private key")
        }
        let used = try SignatureRules.ofCertificate(key, hash: nil, engine: core.engine)
        let pem = try await core.compute(with: key, for: principal, context) { [crypto = core.engine.context] in
            try SigningRequest.pem(names: names, replacing: replaced, key: publicKey, in: crypto) {
                try key.sign($0, algorithm: $1)
            }
        }
        try await core.recordUse(.signedRequest, key.object, used.label, context, principal)
        return pem
    }
}
