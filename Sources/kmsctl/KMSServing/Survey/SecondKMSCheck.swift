// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSHealth

/// Tests whether each endpoint of a slot, and its fallback, would sign for the slot's sites.
package struct SecondKMSCheck {
    private typealias Key = (site: String, name: String, chain: CertificateChain)

    private let slot: SlotView
    /// The newest is first, because a restored or lagging copy lacks those.
    private let keys: [Key]
    private let areAllInFallback: Bool
    private let makesSignatures: Bool

    /// Without a listing, each key costs a request at each node.
    private static var maxLookups: Int { 16 }

    /// The sites' own checks look for each key in the fallback.
    init(_ slot: SlotView, serving sites: [SiteStatus], makesSignatures: Bool) {
        self.slot = slot
        self.makesSignatures = makesSignatures
        areAllInFallback = sites.allSatisfy(\.observation.isInFallback)
        let served = sites.compactMap { status -> Key? in
            guard let name = status.site.key, let chain = status.observation.installed, !status.isUnused else {
                return nil
            }
            return (status.site.title, name, chain)
        }
        keys = served.sorted { $0.chain.validity.lowerBound > $1.chain.validity.lowerBound }
    }

    package func run() -> [MachineFacts.SecondKMS] {
        var results: [MachineFacts.SecondKMS] = []
        func add(
            _ kind: MachineFacts.SecondKMSKind, _ endpoint: String, _ test: () throws -> MachineFacts.SecondKMSState
        ) {
            do { results.append((kind, endpoint, try test())) } catch {
                results.append((kind, endpoint, .failed(CommandFailure(error))))
            }
        }
        if let (target, options) = slot.access, target.slot.endpoints.count > 1 {
            for endpoint in target.slot.endpoints {
                add(target.slot.hasFortanixAPI ? .standby : .node, endpoint) { try test(target.at(endpoint), options) }
            }
        }
        for fallback in slot.fallbacks { add(.fallback, fallback.endpoint) { try test(fallback) } }
        return results
    }

    private func test(_ fallback: FallbackSlot) throws -> MachineFacts.SecondKMSState {
        _ = try fallback.kms()
        if makesSignatures, let key = keys.first {
            let original = try? slot.version(of: key.name, for: key.chain)
            try fallback.testSignatures(
                ofKey: key.name, publicKey: key.chain.publicKeyInfo, binding: original?.rsa?.binding)
        }
        return areAllInFallback ? .ready : .partlyChecked
    }

    private func test(_ target: Target, _ options: ConnectionOptions) throws -> MachineFacts.SecondKMSState {
        let kms = try OtherKMS(target, options)
        defer { kms.close() }
        func usable(_ objects: [Sobject]) -> [Sobject] { objects.filter { $0.isPrivateKey && $0.canSign } }
        let isListed = target.slot.hasFortanixAPI
        let listed = try Dictionary(grouping: isListed ? usable(kms.inventory()) : []) { $0.pubKey.map(Array.init) }
        for (index, key) in keys.prefix(isListed ? .max : Self.maxLookups).enumerated() {
            var copy = listed[key.chain.publicKeyInfo]?.first
            if copy == nil { copy = try usable(kms.objects(near: key.name)).first(where: key.chain.isFor) }
            guard let copy else {
                let remedy = target.slot.remedies.outdatedNode ?? "Restart that node, and check its replication"
                throw CommandFailure(.notFound, "it cannot sign for \(key.site)", remedy: remedy + ".")
            }
            if makesSignatures, index == 0 { try kms.testSignature(with: copy) }
        }
        return .ready
    }
}
