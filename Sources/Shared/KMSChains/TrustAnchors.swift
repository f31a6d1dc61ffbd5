// SPDX-License-Identifier: Apache-2.0
import KMSSupport
import OpenSSLCrypto

/// The CAs that clients are assumed to trust. They are read when they are first needed.
package final class TrustAnchors {
    /// Which clients trust a chain.
    enum Reach: Comparable {
        /// The trust store lacks its CA.
        case unknown
        /// An administrator has added its CA to the trust store.
        case local
        case everyone
    }

    private let context: LibraryContext
    private lazy var all: [Certificate] = certificates(in: SystemCertificates.read() ?? [])
    private lazy var added: [Certificate] = SystemCertificates.additions().flatMap(certificates)

    /// The system's trust store.
    init(in context: LibraryContext) { self.context = context }

    package init(_ anchors: [Certificate], added: [Certificate] = [], in context: LibraryContext) {
        self.context = context
        (all, self.added) = (anchors + added, added)
    }

    /// The reach of the best path. Only the dates of the anchors are checked.
    func reach(of chain: CertificateChain, at time: Int64) -> Reach {
        // OpenSSL tries only the first path that it finds.
        chain.paths.map { reach(ofPath: $0, at: time) }.max() ?? .unknown
    }

    private func reach(ofPath chain: CertificateChain, at time: Int64) -> Reach {
        let path = chain.certificates
        let found = all.filter { anchor in
            path.contains { $0.namesIssuer(anchor) } && (try? anchor.validity(in: context).contains(time)) == true
                && (try? chain.leaf.objection(trusting: anchor, through: chain.issuers, in: context) == nil) == true
        }
        return found.map { anchor in added.contains { $0.der == anchor.der } ? .local : .everyone }.max() ?? .unknown
    }

    /// Each block is parsed alone, because a system's collection may have an unreadable one.
    private func certificates(in file: [UInt8]) -> [Certificate] {
        ((try? PEM.blocks(in: Secret(file))) ?? []).flatMap { Certificate.all(in: Array(file[$0.range]), in: context) }
    }
}

extension CertificateRules {
    /// Whether the chain has a path to this machine's trust store.
    package func trusts(_ chain: CertificateChain) -> Bool { anchors.reach(of: chain, at: now) != .unknown }
}
