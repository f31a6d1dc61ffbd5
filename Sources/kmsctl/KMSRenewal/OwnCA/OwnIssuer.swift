// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// Issues one site's certificates with a CA whose key is in the KMS, and only as far as the site's `Grant` goes.
package struct OwnIssuer: Issuer {
    let key: String
    let grant: Grant
    let file: GrantFile
    let renewer: Renewer

    static func server(of authority: String) -> String { "the CA \(authority)" }

    package var server: String { Self.server(of: grant.authority) }
    package var settings: [String] {
        [grant.authority, String(grant.lifetime), String(grant.isForClient), grant.commonName ?? ""]
    }

    package func advice(on chain: CertificateChain?) -> RenewalAdvice { RenewalAdvice() }

    package func checkReady() throws { try renewer.authority(grant.authority).checkValidity(at: renewer.rules.now) }

    package func order(_ request: CSR, for names: [AlternativeName], in directory: String) throws -> Validation {
        // A command can have changed it while this order waited for its turn.
        var grant = try file.read() ?? grant
        let further = names.map(\.text).filter { !grant.names.contains($0) }
        guard further.isEmpty else {
            grant.names += further
            throw refusal("the name \(Output.firstFew(further))", grant)
        }
        let digest = try request.publicKey.sha256
        if !request.isTemporary, !grant.publicKeys.contains(digest) {
            guard try replacesKnownKey(request.publicKey, of: grant) else { throw refusal("this key", grant) }
            grant.publicKeys.append(digest)
            try file.write(grant)
        }
        let chain = try renewer.authority(grant.authority).issue(
            for: request.publicKey, names: names, commonName: grant.commonName,
            purpose: grant.isForClient ? .clientAuthentication : .serverAuthentication,
            lifetime: grant.lifetime, at: renewer.rules.now)
        let path = directory + "/certificates/issued.crt"
        try PrivateFile.makeFolder(of: path)
        try PrivateFile.replace(path, with: chain.pem(), mode: 0o600)
        return .complete
    }

    /// A server file can create a key with the name of a site that was removed. It cannot add a version to a key.
    private func replacesKnownKey(_ publicKey: [UInt8], of grant: Grant) throws -> Bool {
        let kms = try renewer.session.get()
        let versions = try kms.history(ofKey: key).versions
        guard let version = versions.last(where: { $0.publicKeyInfo == publicKey }),
            kms.hasGenerated(version) || kms.chainFolder != nil
        else {
            return false
        }
        let known = grant.publicKeys + (grant.unchosenKeys ?? [])
        guard kms.hasPagedInventory else {
            return try versions.contains { known.contains(try $0.publicKeyDigest()) }
        }
        // A name can be imitated, and a rotation's link cannot.
        var earlier = version
        while let replaced = versions.first(where: { $0.kid != nil && $0.kid == earlier.links?.replaced }) {
            if try known.contains(replaced.publicKeyDigest()) { return true }
            earlier = replaced
        }
        return false
    }

    private func refusal(_ what: String, _ wanted: Grant) -> CommandFailure {
        CommandFailure(
            .refused, "no administrator has chosen \(what) for the CA \"\(grant.authority)\"",
            remedy: "Find out who has changed the site. To certify it as it is, run `\(wanted.command(forKey: key))`.")
    }

    package func keep(names: [AlternativeName]) throws {
        var grant = try file.read() ?? grant
        grant.names.removeAll { !names.map(\.text).contains($0) }
        try file.write(grant)
    }

    package func revoke(_ chain: CertificateChain, reason: Int, in directory: String) throws { throw lackOfRevocation }

    package func revoke(_ chain: CertificateChain, signedBy sign: ([UInt8], SigningAlgorithm) throws -> [UInt8]) throws
    {
        throw lackOfRevocation
    }

    package var lackOfRevocation: CommandFailure {
        CommandFailure(
            .refused, "the CA \"\(grant.authority)\" publishes no revocation list, so nothing was revoked",
            remedy: "To stop the certificate's key, run `kmsctl site rotate \(key.shellWord) --compromised`.")
    }
}
