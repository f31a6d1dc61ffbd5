// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSBackend
import KMSChains
import KMSClient
import KMSModel
import KMSNginx

extension Diagnosis {
    /// Warns of what works today and has a known end.
    mutating func expiry(in slot: Configuration.Slot, keys names: [String], nginx: NginxSetup?) {
        if let path = slot.tokenFile, let user = nginx?.worker(denied: R_OK, to: path) {
            warn(
                .expiry, slot: slot.label, subject: path,
                "NGINX's workers run as \(user), who cannot read \(path), so their logins fail once that token has expired",
                remedy: "Let the workers' group read the file and its directory (in Kubernetes: fsGroup).")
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
            let early = served[publicKey].flatMap {
                $0 > end
                    ? "expires at \(Timestamp(seconds: end).rfc3339), before its certificate (\(Timestamp(seconds: $0).rfc3339))"
                    : nil
            }
            guard let notice = early ?? KeyDescription.expiryNotice(end) else { continue }
            warn(
                .expiry, slot: slot.label, subject: key.name, "the key \(key.name) \(notice)",
                remedy: KeyDescription.expiryRemedy)
        }
    }
}
