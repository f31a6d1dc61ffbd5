// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSSupport
internal import KMSTransport
internal import Synchronization

extension Token {
    /// Starts the readiness checks of this slot and its fallbacks, once in each process.
    func keepReady(isFirstSignature: Bool) {
        let generation: UInt64 = Gate.generation
        guard readyGeneration.load(ordering: .relaxed) != generation,
            readyGeneration.exchange(generation, ordering: .relaxed) != generation
        else { return }
        let keys: [[UInt8]: KeyQuery] = keyLoader.loadedKeys
        let known: Set<[UInt8]> = store.knownPublicKeys
        let own: [ReadinessKeeper.KeyCheck] = keys.map { publicKey, query in
            ReadinessKeeper.KeyCheck(label: name(in: query), isUrgent: !known.contains(publicKey)) { [self] in
                reread(publicKey, query)
                return true
            }
        }
        keeper.start(for: self, adding: own, waitsFirst: isFirstSignature)
        var next: FallbackKeys? = fallback?.target
        while let target = next {
            let copies: [ReadinessKeeper.KeyCheck] = keys.map { publicKey, query in
                let label: String = name(in: query)
                return ReadinessKeeper.KeyCheck(label: label, isUrgent: true) { target.check(publicKey, label: label) }
            }
            target.token.keeper.start(for: target.token, adding: copies, waitsFirst: isFirstSignature)
            next = target.token.fallback?.target
        }
    }

    func lookUpAddresses() { transport?.lookUpAddresses(deadline: Deadline(milliseconds: 1_000)) }

    /// A key that is gone is left to its next signature, which reports that.
    private func reread(_ publicKey: [UInt8], _ query: KeyQuery) {
        let template: Template = Template(privateKey: query, publicKey: publicKey)
        let object: Object? = store.key(withPublicKey: publicKey) ?? (try? store.find(template, login: login))?.first
        if let object { _ = try? store.reread(object, login: login) }
    }
}
