// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSClient
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// Creates and changes the keys of `doctor --scratch`, and waits until a change takes effect.
struct ScratchKeys {
    let kms: any KeyManager
    /// In seconds.
    let timeout: Int
    let group: String?

    /// Fails if a usable key has the name.
    func request(for name: String) throws -> SobjectRequest {
        guard try kms.existing(name) == nil else {
            throw CommandFailure(
                .refused, "the key \"\(name)\" already exists, and was not touched",
                remedy: "Give --scratch a new name.")
        }
        var request: SobjectRequest = SobjectRequest()
        request.name = name
        request.objType = .ec
        request.ellipticCurve = .nistP256
        request.keyOps = kms.siteKeyOperations
        return try kms.request(request, group: group)
    }

    /// A cloud keeps the names of an earlier run's deleted keys. The new key then gets a random suffix.
    func create(_ request: SobjectRequest, with make: (SobjectRequest) throws -> Sobject) throws -> Sobject {
        do {
            return try make(request)
        } catch let failure as CommandFailure where failure.cause == .refusal(.nameTaken) {
            let suffix: String = Hex.text(try Random.bytes(3, in: ToolContext.get()))
            var renamed: SobjectRequest = try self.request(for: "\(request.name ?? "")-\(suffix)")
            renamed.value = request.value
            return try make(renamed)
        }
    }

    func change(_ change: KeyChange, _ key: Sobject) throws {
        for target in try kms.plans(for: change, keys: [key.name ?? ""], allVersions: true).flatMap(\.targets) {
            _ = try kms.apply(change, to: target)
        }
    }

    func expectSignature(of key: Sobject) throws {
        if let refusal = try poll(key, untilItSigns: true, seconds: timeout) { throw refusal }
    }

    /// Returns a warning if the key still signs, and the KMS is known for such delays.
    func expectRefusal(of key: Sobject) throws -> String? {
        let knownDelay: String? = kms.remedies.lateStop
        let seconds: Int = knownDelay == nil ? timeout : 3 * timeout
        guard try poll(key, untilItSigns: false, seconds: seconds) == nil else { return nil }
        guard let knownDelay else {
            throw CommandFailure(
                .refused, "the key still signs", remedy: "If this KMS is slow to apply changes, raise --timeout.")
        }
        return "\(key.name ?? "") still signs after \(seconds) s: \(knownDelay)"
    }

    /// Returns the refusal of the last attempt; nil if the key signed.
    private func poll(_ key: Sobject, untilItSigns wantsSignature: Bool, seconds: Int) throws -> CommandFailure? {
        let limit: Deadline = Deadline(milliseconds: seconds * 1_000)
        while true {
            var refusal: CommandFailure?
            do {
                try kms.testSignature(with: key)
            } catch let failure as CommandFailure where failure.code != .unreachable {
                refusal = failure
            }
            if wantsSignature == (refusal == nil) || limit.isOver { return refusal }
            Gate.pause(milliseconds: 500)
        }
    }
}
