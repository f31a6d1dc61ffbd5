// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSBackend
import KMSChains
import KMSClient
import KMSHealth
import KMSModel
import KMSNginx

extension Diagnosis {
    /// Reports what works today and has a known end.
    mutating func expiry(in slot: Configuration.Slot, keys names: [String]) {
        if let nginx, nginxNeedsKMS {
            judgeNginx(slot: slot.label, subject: slot.tokenFile) { $0.probeTokenFile(of: slot, nginx.configuration) }
        }
        let keys = (signingKeys[slot.label] ?? []).filter { $0.lastSeconds != nil }
        guard !keys.isEmpty else { return }
        let chains = Set(nginx?.configuration.sites.flatMap(\.certificates) ?? []).compactMap {
            try? CertificateChain(file: $0)
        }
        let served = Dictionary(chains.map { ($0.publicKeyInfo, $0.expiry) }, uniquingKeysWith: max)
        let referenced = Set(references.compactMap(\.publicKey))
        var seen: Set<[UInt8]> = []
        for key in keys.reversed() {
            guard let end = key.lastSeconds, let publicKey = key.publicKey, seen.insert(publicKey).inserted else {
                continue
            }
            // An old version matters only while something uses it.
            let isUsed =
                (names + slot.keys).contains(where: key.isCalled) || referenced.contains(publicKey)
                || served[publicKey] != nil
            guard isUsed || (names.isEmpty && key.name != key.id.text) else { continue }
            let date = EndDate(of: .key(name: key.name), end: end, neededUntil: served[publicKey])
            judge(slot: slot.label, subject: key.name) { $0.endDates = [date] }
        }
    }
}
