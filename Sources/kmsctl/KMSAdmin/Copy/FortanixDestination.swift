// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSBackend
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// Fortanix DSM or kmsd as the destination of a copy.
package final class FortanixDestination: CopyDestination {
    private let client: AdminClient
    private let group: String?
    /// The AES key that wraps the copies, and its transient twin in the KMS.
    private var transport: (value: Secret, key: Sobject)?

    package init(_ client: AdminClient, group: String?) throws {
        self.client = client
        try client.requireSigningLogin(
            remedy: "Give the destination's slot the api_key of an app, with the permissions of migration.md.")
        self.group = try client.group(group, option: "--to-group")
    }

    package var kms: any KeyManager { client }

    package var hasCertificateObjects: Bool { true }

    package func object(named name: String) throws -> Sobject? { try client.existing(name).map(client.withValue) }

    package func check(_ request: SobjectRequest) {}

    /// The transport key needs the same permissions as a copy.
    package func prepare(_ request: SobjectRequest) throws {
        _ = try transportKey()
        guard let type = request.objType, ParameterSet.of(type, bits: request.keySize) != nil else { return }
        var trial = SobjectRequest()
        (trial.groupID, trial.transient, trial.objType) = (group, true, type)
        trial.keySize = request.keySize
        _ = try client.generate(trial)
    }

    package func test(_ body: () throws -> Bool?) throws -> Bool? { try client.unlessApprovalIsNeeded(body) ?? nil }

    package func create(_ request: SobjectRequest, value: Secret, isSecret: Bool) throws -> Sobject {
        var request = request
        request.groupID = request.groupID ?? group
        // The KMS reads both from the value.
        (request.keySize, request.ellipticCurve) = (nil, nil)
        guard isSecret else {
            request.value = value.withBytes { Data($0) }
            return try client.withValue(try client.create(request))
        }
        let context = try ToolContext.get()
        let transport = try transportKey()
        let wrapped = try SymmetricCipher.encrypt(value, .aes, .kwp, key: transport.value, iv: [], in: context)
        return try unwrap(wrapped.ciphertext, with: transport.key, .symmetric(.kwp), as: request)
    }

    /// A key that is only disabled can be enabled again.
    package func needsRevocation(_ key: Sobject) -> Bool { !key.isRevoked }

    package func revoke(_ key: Sobject) throws {
        do {
            _ = try client.apply(.revoke(isCompromised: true), to: KeyTarget(id: key.keyID.text, name: key.name ?? ""))
        } catch var failure as CommandFailure where failure.cause == .denied {
            failure.remedy =
                "Log in to \(client.node) as an administrator, and run `kmsctl key revoke \(key.keyID.text) --compromised`."
            throw failure
        }
    }

    package func checkNewVersion(of key: Sobject, like original: Sobject) throws {
        do {
            try client.requireManageable(key)
        } catch var failure as CommandFailure {
            failure.remedy = "Copy it alone, under another name, with --to-name."
            throw failure
        }
    }

    /// The API rotates only to a generated key or to a stored one, so the copy first has another name.
    package func createVersion(of key: Sobject, _ request: SobjectRequest, value: Secret) throws -> Sobject {
        let name: String = key.name ?? ""
        let publicKey: [UInt8] = try PrivateKey(der: value, in: ToolContext.get()).subjectPublicKeyInfo()
        let tag: String = Hex.text(Array(try Digest.hash(publicKey, .sha256, in: ToolContext.get()).prefix(8)))
        var request: SobjectRequest = request
        request.name = "\(name) (copy \(tag))"
        request.groupID = key.groupID
        // An interrupted run can have left it.
        let left: Sobject? = try client.existing(request.name).flatMap {
            $0.isPrivateKey && $0.publicKeyInfo == publicKey && $0.groupID == key.groupID ? $0 : nil
        }
        let copy: Sobject = try left ?? create(request, value: value, isSecret: true)
        let newName: String = "\(name)\(Sobject.rotationMark)\(Timestamp.now.rfc3339), \(key.keyID.text.prefix(8)))"
        do {
            try client.send(
                .post, "/crypto/v1/keys/replace",
                body: ReplaceKeyRequest(
                    replaced: key.descriptor(name), newName: newName, replacement: copy.descriptor("")),
                doing: "rotating \"\(name)\"")
        } catch var failure as CommandFailure {
            failure.message += "; the copy stays as \"\(copy.name ?? "")\", and the next run continues with it"
            throw failure
        }
        return try client.info(copy.descriptor(""))
    }

    private func transportKey() throws -> (value: Secret, key: Sobject) {
        transport = try transport ?? client.unlessApprovalIsNeeded { try newTransportKey(try ToolContext.get()) }
        guard let transport else {
            throw CommandFailure(
                .refused, "the destination group needs approval for imports",
                remedy: "Use --to-group with a group that has no approval policy, and set the policy afterwards.")
        }
        return transport
    }

    /// A transient RSA key of the KMS wraps the AES key. Both end with the session.
    private func newTransportKey(_ context: LibraryContext) throws -> (value: Secret, key: Sobject) {
        var request = SobjectRequest()
        (request.groupID, request.transient, request.keyOps) = (group, true, [.wrapKey, .unwrapKey])
        (request.objType, request.keySize) = (.rsa, 4_096)
        let rsa = try client.generate(request)
        var random = try Random.bytes(32, in: context)
        let value = Secret(copying: &random)
        let wrapped = try PublicKey(subjectPublicKeyInfo: rsa.publicKeyInfo ?? [], in: context)
            .encrypt(value, padding: .oaep(hash: .sha256, mgf: .sha256))
        (request.objType, request.keySize) = (.aes, nil)
        return (value, try unwrap(wrapped, with: rsa, .oaep(.sha256), as: request))
    }

    private func unwrap(
        _ wrapped: [UInt8], with key: Sobject, _ mode: EncryptionMode, as object: SobjectRequest
    ) throws -> Sobject {
        let request = UnwrapKeyRequest(
            key: SobjectDescriptor(transientKey: key.transientKey ?? Data()), alg: key.objType, mode: mode,
            wrappedKey: Data(wrapped), object: object)
        return try client.send(.post, "/crypto/v1/unwrapkey", body: request, doing: "unwrapping", as: Sobject.self)
    }

    package func matches(_ key: Sobject, value: Secret) throws -> Bool? {
        guard key.objType == .hmac, key.keyOps.contains(.macGenerate) else { return nil }
        return try matchesHMAC(value) { message, hash in
            let request = MACRequest(key: key.descriptor(""), alg: hash, data: Data(message))
            let response = try client.send(
                .post, "/crypto/v1/mac", body: request, doing: "computing a MAC", as: MACResponse.self)
            return Array(response.mac ?? response.digest ?? Data())
        }
    }
}
