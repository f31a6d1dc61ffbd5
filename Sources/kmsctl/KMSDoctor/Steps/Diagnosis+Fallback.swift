// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSBackend
import KMSClient
import KMSFleet
import KMSModel
import KMSNginx
import OpenSSLCrypto

extension Diagnosis {
    /// Signs in each fallback with each served key and each key of `--key`. Without any, it takes all signing keys.
    mutating func fallback(
        of slot: Configuration.Slot, isFallback: Bool, keys names: [String], _ options: ConnectionOptions
    ) {
        let listed = signingKeys[slot.label] ?? []
        let labels = names + nginxKeys.compactMap { EngineKey($0.value)?.label }
        // A reference has the public key, so the test also works while the first KMS is down.
        var served = references.filter { $0.token == slot.label || ($0.token == nil && !isFallback) }.map {
            ($0.name, " (\($0.path))", $0.publicKey ?? listed.first(where: $0.names)?.publicKey)
        }
        let takesAll = served.isEmpty && labels.isEmpty
        served += listed.filter { !isFallback && (takesAll || labels.contains(where: $0.isCalled)) }
            .map { ($0.name, "", $0.publicKey) }
        var next = FallbackSlot(of: slot, options)
        while let fallback = next {
            sign(served, of: slot, in: fallback)
            next = fallback.next
        }
    }

    private mutating func sign(
        _ served: [(name: String, file: String, publicKey: [UInt8]?)], of slot: Configuration.Slot,
        in fallback: FallbackSlot
    ) {
        let listed = signingKeys[slot.label] ?? []
        guard served.contains(where: { $0.publicKey != nil }), canUse(fallback, of: slot) else { return }
        var seen: Set<[UInt8]> = []
        for case (let name, let file, let publicKey?) in served where seen.insert(publicKey).inserted {
            let binding = listed.first { $0.publicKey == publicKey }?.binding
            let _: Void? = run(.fallback, slot: slot.label, subject: name) { () throws(CommandFailure) in
                let result = Result { try fallback.testSignatures(ofKey: name, publicKey: publicKey, binding: binding) }
                let copy = try result.mapError { CommandFailure($0) }.get()
                return (
                    (), "\(name)\(file): \"\(copy)\" in the fallback \"\(fallback.label)\" makes the same signatures"
                )
            }
        }
    }

    private mutating func canUse(_ fallback: FallbackSlot, of slot: Configuration.Slot) -> Bool {
        guard var failure = refusedLogins[fallback.label] ?? fallback.loginFailure else { return true }
        if let examined = targets.first(where: { $0.slot.label == fallback.label }) {
            noteFailedLogin(failure, of: examined.slot)
            failure.remedy = "The steps of the slot \"\(fallback.label)\" show the cause."
        }
        let _: Void? = run(.fallback, slot: slot.label, subject: fallback.label) { () throws(CommandFailure) in
            throw fallback.unusable(because: failure)
        }
        return false
    }
}
