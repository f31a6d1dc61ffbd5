// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSNginx

/// All `server` blocks with one certificate. A block that kept the old file would miss each new certificate.
struct CertificateGroup {
    typealias Member = (use: KeySurvey.Use, pair: KeySurvey.Pair)

    /// There is at least one.
    let members: [Member]
    /// Whether one of its `ssl_certificate_key` lines also serves another certificate.
    let sharesKeyLine: Bool
    /// Whether another certificate has the same key.
    let sharesKey: Bool

    var chain: CertificateChain { members[0].pair.chain }
    var title: String { members[0].use.title }
    var serverNames: [String] { members.flatMap(\.use.serverNames) }
    var hasKeyFile: Bool { members.contains { $0.pair.key.content != nil } }
    var hasEngineKey: Bool { members.contains(where: \.pair.key.isEngineKey) }
    var needsReference: Bool { hasKeyFile || hasEngineKey }

    /// The groups in the configuration's order. Those that share a key line are in one set, and change together.
    static func sets(of uses: [KeySurvey.Use]) -> [[CertificateGroup]] {
        let members: [Member] = uses.compactMap { use in (try? use.pair?.get()).map { (use, $0) } }
        let fingerprints = members.map(\.pair.chain.fingerprint)
        var byCertificate: [String: [Member]] = [:]
        var certificatesOfLine: [NginxDirective: Set<String>] = [:]
        var certificatesOfKey: [[UInt8]: Set<String>] = [:]
        for (member, fingerprint) in zip(members, fingerprints) {
            byCertificate[fingerprint, default: []].append(member)
            certificatesOfLine[member.use.directive, default: []].insert(fingerprint)
            certificatesOfKey[member.pair.key.publicKey, default: []].insert(fingerprint)
        }
        let positions = Dictionary(zip(fingerprints, 0...)) { first, _ in first }
        var seenLines: Set<NginxDirective> = []
        return fingerprints.compactMap { first in
            var found: [(position: Int, group: CertificateGroup)] = []
            var pending = [first]
            while let fingerprint = pending.popLast() {
                guard let members = byCertificate.removeValue(forKey: fingerprint) else { continue }
                let lines = members.map(\.use.directive)
                let group = CertificateGroup(
                    members: members, sharesKeyLine: lines.contains { certificatesOfLine[$0]?.count != 1 },
                    sharesKey: certificatesOfKey[members[0].pair.key.publicKey]?.count != 1)
                found.append((positions[fingerprint] ?? 0, group))
                pending += lines.filter { seenLines.insert($0).inserted }.flatMap { certificatesOfLine[$0] ?? [] }
            }
            return found.isEmpty ? nil : found.sorted { $0.position < $1.position }.map(\.group)
        }
    }
}
