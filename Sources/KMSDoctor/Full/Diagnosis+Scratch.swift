// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import OpenSSLCrypto

extension Diagnosis {
    /// Takes new keys through their life. It changes and deletes only the keys that it has created.
    package mutating func examineScratch(_ name: String, _ options: ConnectionOptions) {
        guard let slot = (try? options.target(for: .keys))?.slot ?? targets.first?.slot else { return }
        var prepared: (kms: any KeyManager, requests: [SobjectRequest])?
        attempt(.scratch, "names", in: slot) {
            let kms = try options.connect(for: .keys)
            prepared = (kms, try [name, name + "-import"].map { try Self.request(for: $0, in: kms) })
            return "no usable key has the name \(name) or \(name)-import"
        }
        guard let (kms, requests) = prepared else { return }
        defer { kms.close() }
        if (kms as? OtherKMS)?.backend.administration?.storesCertificates == false {
            Output.note(
                "the cloud may bill up to three new key versions for a month, and keeps the names \(name) and \(name)-import taken"
            )
        }
        var created: [Sobject] = []
        func step(_ verb: String, _ key: String? = nil, _ body: () throws -> Void) {
            attempt(.scratch, verb, in: slot) {
                do {
                    try body()
                } catch var failure as CommandFailure {
                    failure.message = "\(verb): \(failure.message)"
                    if failure.cause == .unsupported { failure.cause = .notApplicable }
                    throw failure
                }
                return "\(key ?? name): \(verb)"
            }
        }
        step("generate") {
            created.append(try kms.generate(requests[0]))
            try Self.expect(created[0], signs: true, kms)
        }
        if let key = created.first {
            step("disable and enable") {
                try Self.change(.disable, name, kms)
                let refusal = Result { try Self.expect(key, signs: false, kms) }
                try Self.change(.enable, name, kms)
                try refusal.get()
                try Self.expect(key, signs: true, kms)
            }
            step("rotate") {
                let new = try kms.rotate(key: name)
                guard new.pubKey != key.pubKey else { throw Self.surprise("the new version has the old public key") }
                for version in [new, key] { try Self.expect(version, signs: true, kms) }
            }
        }
        step("import", requests[1].name) {
            var request = requests[1]
            let own = try PrivateKey.generateEC(.nistP256, in: ToolContext.get())
            request.value = try own.der().withBytes { Data($0) }
            let key = try kms.create(request)
            created.append(key)
            guard try key.publicKeyInfo == own.subjectPublicKeyInfo() else {
                throw Self.surprise("the imported key has another public key")
            }
            try Self.expect(key, signs: true, kms)
        }
        for key in created {
            step("delete", key.name) {
                do {
                    try Self.change(.delete, key.name ?? "", kms)
                } catch var failure as CommandFailure {
                    failure.remedy =
                        "Delete it yourself: kmsctl key delete --all-versions \((key.name ?? "").shellWord)"
                    throw failure
                }
                try Self.expect(key, signs: false, kms)
            }
        }
    }

    private static func request(for name: String, in kms: any KeyManager) throws -> SobjectRequest {
        guard (kms as? OtherKMS)?.slot.keys.isEmpty != false else {
            throw CommandFailure(
                .input, "the slot's keys setting would hide the new keys", remedy: "Use a configuration without it.")
        }
        guard try kms.existing(name) == nil else {
            throw CommandFailure(
                .refused, "the key \"\(name)\" already exists, and was not touched",
                remedy: "Give --scratch a new name.")
        }
        var request = SobjectRequest()
        (request.name, request.objType, request.ellipticCurve) = (name, .ec, .nistP256)
        request.keyOps = kms is OtherKMS ? [.sign, .verify] : [.sign, .verify, .appManageable]
        return try kms.request(request, group: nil)
    }

    private static func change(_ change: KeyChange, _ name: String, _ kms: any KeyManager) throws {
        for target in try kms.plans(for: change, keys: [name], allVersions: true).flatMap(\.targets) {
            _ = try kms.apply(change, to: target)
        }
    }

    /// A cloud can take a while to apply a change.
    private static func expect(_ key: Sobject, signs: Bool, _ kms: any KeyManager) throws {
        let limit = (kms as? OtherKMS)?.deadline ?? Deadline(milliseconds: 5_000)
        while true {
            var refusal: CommandFailure?
            do {
                try kms.testSignature(with: key)
            } catch let failure as CommandFailure where failure.code != .unreachable {
                refusal = failure
            }
            if signs == (refusal == nil) { return }
            guard !limit.isOver else {
                throw refusal
                    ?? CommandFailure(
                        .refused, "the key still signs",
                        remedy: "If this KMS is slow to apply changes, raise --timeout.")
            }
            Gate.pause(milliseconds: 500)
        }
    }
}
