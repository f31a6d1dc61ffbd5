// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// The renewer certifies only keys that the KMS generated, because a server file can import a key for any name.
struct ImportedKeyRule {
    let choice: ImportedKeyPolicy.Choice
    let group: String
    /// Whether the renewer's own slot has a fallback.
    let hasFallback: Bool

    /// Whether the key must be replaced before an order. It fails if that is necessary and impossible.
    func replaces(
        _ key: Sobject, names: [AlternativeName], current: CertificateChain?, rules: CertificateRules,
        _ kms: any KeyManager
    ) throws -> Bool {
        guard !kms.hasGenerated(key), choice != .keep else { return false }
        let name = key.name ?? ""
        if let reason = try reasonToKeep(name, record: current?.notes.site, kms) {
            // Only a web server claims to have a fallback. That claim must not get a key its first trusted certificate.
            let isCertified = current.map {
                $0.isFor(key) && names.notCovered(by: $0.names).isEmpty && rules.trusts($0)
            }
            guard hasFallback || isCertified == true else {
                throw CommandFailure(
                    .refused,
                    "a fallback needs the imported key \"\(name)\", which has no certificate for these names that this machine trusts",
                    remedy: reason.remedy)
            }
            Output.noteOnce("warning: \(reason.sentence)")
            return false
        }
        do {
            try kms.checkRenewable(key: name, rotates: true)
        } catch var failure as CommandFailure where failure.code == .refused {
            failure.remedy =
                "The key was imported. As the administrator, run `kmsctl site rotate \(name.shellWord)`, or `\(command(for: name)) keep`."
            throw failure
        }
        return true
    }

    /// Why an imported key stays although the administrator has not chosen that.
    func reasonToKeep(_ name: String, record: SiteRecord?, _ kms: any KeyManager) throws -> CommandFailure? {
        guard choice == .automatic else { return nil }
        let isReported = try kms.servings(ofKey: name)?.contains { $0.site.hasFallback == true }
        guard hasFallback || isReported == true || record?.hasFallback == true else { return nil }
        return CommandFailure(
            .refused, "the renewer keeps the imported key \"\(name)\", because a fallback KMS would lack a new one",
            remedy: "Decide with `\(command(for: name)) keep`, or with replace.")
    }

    func replace(_ old: Sobject, named name: String, _ record: SiteRecord?, _ kms: any KeyManager) throws -> Sobject {
        // The order that follows is for this name, which a cloud's key of another type would not have.
        let type =
            kms.storesChains && !hasFallback
            ? KeyTypeRule(replacing: old, in: kms).typeAfterImport(ofKey: name, record) : nil
        let key = try kms.rotate(key: name, to: type, keepsExport: false)
        Output.note("replaced the imported key \"\(name)\". A standby and a fallback lack the new key")
        if key.keyOps.contains(.export) {
            Output.note(
                "warning: \"\(name)\" was imported as exportable, and this KMS cannot change that. Give the site a key with another name"
            )
        }
        return key
    }

    private func command(for key: String) -> String {
        "kmsctl renewer setup --group \(group.shellWord) --site \(key.shellWord) --imported-keys"
    }
}

extension KeyManager {
    /// The same rule for a CSR whose command has named only the site, and not the key.
    ///
    /// An adopted key keeps its site, because a bought certificate is usually renewed for the same key.
    package func checkOrigin(of key: Sobject, stored chain: CertificateChain?) throws {
        guard !hasGenerated(key) else { return }
        let name = name(of: key)
        guard let chain, chain.isFor(key), !chain.isPlaceholder else {
            throw CommandFailure(
                .refused, "the key \"\(name)\" was imported, and has no certificate for this site",
                remedy:
                    "If you have imported or adopted that key, name it: add `--key \(name.shellWord)` to `site add`, or run `kmsctl cert request \(name.shellWord)`. Otherwise choose another name with --key."
            )
        }
        guard try !CertificateRules().trusts(chain) else { return }
        throw CommandFailure(
            .refused, "the key \"\(name)\" was imported, with a certificate that this machine does not trust",
            remedy:
                "If it is yours, name it: `kmsctl cert request \(name.shellWord)`. For a new key, run `kmsctl site rotate \(name.shellWord) --csr FILE`."
        )
    }
}
