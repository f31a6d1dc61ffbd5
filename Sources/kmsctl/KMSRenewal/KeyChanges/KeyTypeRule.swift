// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// Whether a site's servers can follow it to another type of key.
package struct KeyTypeRule {
    /// - families: as in a report; nil if its kmsctl does not say.
    package typealias Server = (title: String, families: String?)

    private let key: Sobject
    private let kms: any KeyManager

    /// - Parameter key: the one that the servers have now.
    package init(replacing key: Sobject, in kms: any KeyManager) {
        self.key = key
        self.kms = kms
    }

    /// What a report says of a server on this machine.
    package static func families(without unfit: Set<ObjectType>) -> String {
        let all: [ObjectType] = [.ec, .rsa] + (hasMLDSA ? [.mldsa] : [])
        return all.filter { !unfit.contains($0) }.map(\.rawValue).joined(separator: " ")
    }

    private static let hasMLDSA: Bool = {
        guard case .seeded(let set) = TLSKeyType.mldsa65.kind, let context = try? ToolContext.get() else {
            return false
        }
        return set.obstacle(in: context) == nil
    }()

    package static func servers(in servings: [FleetTable.Serving]) -> [Server] {
        servings.filter(\.site.isInUse).map { serving in
            ((serving.site.service.map { $0 + " on " } ?? "") + serving.title, serving.site.keyFamilies)
        }
    }

    /// Only a recent kmsctl finds a `ContinuedKey`.
    private var continuesKeys: Bool { kms.storesChains && !kms.hasPagedInventory }

    package func obstacle(to type: TLSKeyType, among servers: [Server]) -> CommandFailure? {
        let outdated = servers.filter { $0.families == nil }.map(\.title).unique
        if !outdated.isEmpty, !key.has(type), continuesKeys || type.family == .mldsa {
            return CommandFailure(
                .refused, "these servers may not follow to \(type.rawValue): \(Output.firstFew(outdated))",
                remedy: "Upgrade the KMS and their kmsctl, and run `kmsctl nginx sync` there.")
        }
        let unfit = servers.filter { $0.families?.split(separator: " ").contains("\(type.family.rawValue)") == false }
        // Within a family, only the signature algorithms can be in the way, and those name P-384's hash.
        guard type.family != key.objType || type == .p384, !unfit.isEmpty else { return nil }
        let cipher = type.family == .rsa ? "ECDHE-RSA-AES128-GCM-SHA256" : "ECDHE-ECDSA-AES128-GCM-SHA256"
        let step =
            type.family == .mldsa
            ? "They need OpenSSL 3.5, and a server block with one certificate."
            : "They need a cipher such as \(cipher), any SignatureAlgorithms must allow the key, and the server block needs one certificate."
        return CommandFailure(
            .refused, "these servers cannot serve \(type.rawValue): \(Output.firstFew(unfit.map(\.title).unique))",
            remedy: step + " Then run `kmsctl nginx sync` there, and repeat this command.")
    }

    /// The same as below, for a key that may be no site's. Any other key keeps its type.
    package static func typeAfterImport(ofSite name: String, in kms: any KeyManager) -> TLSKeyType? {
        guard kms.storesChains, let record = (try? kms.chain(ofKey: name))?.notes.site, let key = try? kms.key(name)
        else { return nil }
        return KeyTypeRule(replacing: key, in: kms).typeAfterImport(ofKey: name, record)
    }

    /// The type that replaces an imported key unasked; nil for the key's own. Any doubt keeps that one.
    package func typeAfterImport(ofKey name: String, _ record: SiteRecord?) -> TLSKeyType? {
        // An exportable key can have a copy in Transit, which could not follow. Nor could a label in Transit itself.
        guard !kms.hasGenerated(key), !continuesKeys, !key.keyOps.contains(.export),
            record?.preferences.keepsKeyType != true,
            record?.hasFallback != true,
            let type = key.kind.flatMap({ TLSKeyType.replacing(weaker: $0.name) })
        else { return nil }
        // Azure and Google would need a key with another name, which a server's role can lack.
        guard kms.storesChains else { return kms.remedies.offersRotation ? nil : type }
        guard let servings = try? kms.servings(ofKey: name) else { return type }
        // A fallback may be unable to change the type of its copy.
        guard !servings.contains(where: { $0.site.hasFallback == true }) else { return nil }
        return obstacle(to: type, among: Self.servers(in: servings)) == nil ? type : nil
    }
}
