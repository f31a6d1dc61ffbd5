// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSClient

/// Whether one endpoint of a slot, or its fallback, would sign for the slot's sites.
struct SecondKMSCheck {
    enum Kind {
        /// An endpoint with data of its own, which can be outdated.
        case standby
        /// An endpoint of a KMS that replicates its keys.
        case node
        case fallback
    }

    let kind: Kind
    let endpoint: String
    let failure: CommandFailure?

    /// The sites' own checks look for each key in the fallback.
    ///
    /// - Parameter kinds: the kinds of endpoint to check.
    static func all(of slot: SlotView, serving sites: [SiteStatus], kinds: Set<Kind>) -> [SecondKMSCheck] {
        var checks: [SecondKMSCheck] = []
        if let (target, options) = slot.access, target.slot.endpoints.count > 1 {
            let kind = target.slot.hasFortanixAPI ? Kind.standby : .node
            for endpoint in target.slot.endpoints where kinds.contains(kind) {
                let failure = gap(
                    at: target.at(endpoint), options, for: kind == .standby ? sites : Array(sites.prefix(1)))
                checks.append(SecondKMSCheck(kind: kind, endpoint: endpoint, failure: failure))
            }
        }
        var next = slot.fallback
        while let fallback = next {
            let failure = fallback.loginFailure.map(fallback.unusable)
            checks.append(SecondKMSCheck(kind: .fallback, endpoint: fallback.endpoint, failure: failure))
            next = fallback.next
        }
        return checks
    }

    private static func gap(at target: Target, _ options: ConnectionOptions, for sites: [SiteStatus]) -> CommandFailure?
    {
        func publicKeys(_ objects: [Sobject]) -> Set<[UInt8]?> {
            Set(objects.filter { $0.isPrivateKey && $0.canSign }.map { $0.pubKey.map(Array.init) })
        }
        do {
            let kms = try OtherKMS(target, options)
            defer { kms.close() }
            let listed = try publicKeys(target.slot.hasFortanixAPI ? kms.inventory() : [])
            let missing = try sites.first { status in
                guard let name = status.site.key, let chain = status.observation.installed,
                    !listed.contains(chain.publicKeyInfo)
                else { return false }
                return try !kms.objects(near: name).contains { $0.isPrivateKey && $0.canSign && chain.isFor($0) }
            }
            return missing.map {
                CommandFailure(
                    .notFound, "it cannot sign for \($0.site.title)",
                    remedy: target.slot.remedies.outdatedNode.map { $0 + "." })
            }
        } catch {
            return CommandFailure(error)
        }
    }
}
