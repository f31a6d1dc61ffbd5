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

    /// The chain in each of its certificate files. The members have the intermediates of all.
    private let files: [(path: String, chain: CertificateChain)]

    var chain: CertificateChain { members[0].pair.chain }
    var title: String { members[0].use.title }
    var serverNames: [String] { members.flatMap(\.use.serverNames) }
    var hasKeyFile: Bool { members.contains { $0.pair.key.content != nil } }
    var hasEngineKey: Bool { members.contains(where: \.pair.key.isEngineKey) }
    var needsReference: Bool { hasKeyFile || hasEngineKey }

    private init(members: [Member], sharesKeyLine: Bool, sharesKey: Bool) {
        var paths: Set<String> = []
        files = members.map { ($0.pair.certificate.value, $0.pair.chain) }.filter { paths.insert($0.0).inserted }
        let first = members[0].pair.chain
        let merged = (try? first.merging(files.map(\.chain))) ?? first
        self.members = members.map {
            ($0.use, KeySurvey.Pair(key: $0.pair.key, chain: merged, certificate: $0.pair.certificate))
        }
        self.sharesKeyLine = sharesKeyLine
        self.sharesKey = sharesKey
    }

    /// Fails unless one chain can serve every client that verifies one of its blocks.
    func checkClients(_ rules: CertificateRules) throws {
        let served = Replacement(of: nil, by: chain, rules: rules).chain
        for (path, own) in files {
            guard let loss = rules.loss(serving: served, insteadOfFile: own) else { continue }
            throw CommandFailure(
                .refused, "its blocks would share one chain in place of \(path), and \(loss.message)",
                remedy: "Give these blocks one file that all their clients accept, or a certificate each.")
        }
    }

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
