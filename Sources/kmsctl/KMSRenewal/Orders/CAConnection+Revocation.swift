// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSChains
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// The revocation that a certificate's own key signs (RFC 8555, section 7.6). lego has no command for it.
extension CAConnection {
    private struct Problem: Decodable {
        let type: String
        let detail: String?
    }

    private struct Header: Encodable {
        let alg: String
        let jwk: [String: String]
        let nonce: String
        let url: String
    }

    private struct Payload: Encodable {
        let certificate: String
        let reason: Int
    }

    /// A CA may refuse any nonce, and then sends another.
    private static var attempts: Int { 5 }

    /// Returns once the CA has confirmed the revocation.
    func revoke(_ chain: CertificateChain, signedBy sign: ([UInt8], SigningAlgorithm) throws -> [UInt8]) throws {
        let publicKey = try PublicKey(subjectPublicKeyInfo: chain.publicKeyInfo, in: ToolContext.get())
        guard let key = try JSONWebKey(publicKey) else { throw CommandFailure(.issuance, "ACME lacks its type of key") }
        let urls = try? JSONDecoder().decode(Directory.self, from: Data(get(directory).body))
        guard let url = urls?.revokeCert, var nonce = try urls?.newNonce.flatMap({ try get($0).wantedHeader }) else {
            throw CommandFailure(.issuance, "the CA at \(directory) does not respond, or offers no revocation")
        }
        let payload = try Self.encoded(
            Payload(certificate: Base64URL.text(chain.leaf.der), reason: RenewalState.keyCompromise))
        for _ in 0..<Self.attempts {
            let header = try Self.encoded(Header(alg: key.algorithmName, jwk: key.members, nonce: nonce, url: url))
            let signature = try key.signature(of: Array("\(header).\(payload)".utf8), by: sign)
            let jws = ["protected": header, "payload": payload, "signature": Base64URL.text(signature)]
            let response = try send(.post, to: url, jws: Array(JSONEncoder().encode(jws)))
            let problem = try? JSONDecoder().decode(Problem.self, from: Data(response.body))
            if response.status == 200 || problem?.type.hasSuffix(":alreadyRevoked") == true { return }
            guard problem?.type.hasSuffix(":badNonce") == true, let next = response.wantedHeader else {
                throw CommandFailure(
                    .issuance, "the CA responds: \(problem?.detail ?? "HTTP status \(response.status)")")
            }
            nonce = next
        }
        throw CommandFailure(.issuance, "the CA accepts none of its nonces")
    }

    private static func encoded(_ value: some Encodable) throws -> String {
        Base64URL.text(Array(try JSONEncoder().encode(value)))
    }
}
