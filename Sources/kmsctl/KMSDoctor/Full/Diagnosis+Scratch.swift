// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSBackend
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport
import OpenSSLCrypto

extension Diagnosis {
    /// Takes new keys through their life. It changes and deletes only the keys that it has created.
    package mutating func examineScratch(_ name: String, group: String?, _ options: ConnectionOptions) {
        guard let slot = (try? options.target(for: .keys(.read)))?.slot ?? targets.first?.slot else { return }
        var prepared: (keys: ScratchKeys, requests: [SobjectRequest])?
        attempt(.scratch, "names", in: slot) {
            guard slot.keys.isEmpty || slot.hasFortanixAPI else {
                throw CommandFailure(
                    .input, "the slot's keys setting would hide the new keys", remedy: "Use a configuration without it."
                )
            }
            let keys = ScratchKeys(
                kms: try options.connect(for: .keys(.read)), timeout: options.timeout, group: group)
            try keys.kms.requireSigningLogin(
                remedy:
                    "Scratch keys need all permissions in a group for tests. Run `kmsctl app create probe --group GROUP=ALL`"
                    + " and `kmsctl app show-key probe --output probe.key`."
                    + " Then repeat this command with --api-key-file probe.key.")
            prepared = (keys, try [name, name + "-import"].map(keys.request))
            return "no usable key has the name \(name) or \(name)-import"
        }
        guard let (keys, requests) = prepared else { return }
        let kms: any KeyManager = keys.kms
        defer { kms.close() }
        if !kms.storesChains {
            Output.note("the cloud may bill up to three new key versions for a month, and keeps their names taken")
        }
        var created: [Sobject] = []
        /// Runs one step, and then warns if a key that it has stopped still signs.
        func step(_ verb: String, _ body: () throws -> (key: Sobject, delay: String?)) {
            var delay: String?
            attempt(.scratch, verb, in: slot) {
                do {
                    let result: (key: Sobject, delay: String?) = try body()
                    delay = result.delay
                    return "\(result.key.name ?? name): \(verb)"
                } catch var failure as CommandFailure {
                    failure.message = "\(verb): \(failure.message)"
                    if failure.cause == .unsupported { failure.cause = .notApplicable }
                    throw failure
                }
            }
            guard let delay else { return }
            warn(.scratch, slot: slot.label, subject: verb, delay, remedy: "To wait longer, raise --timeout.")
        }
        step("generate") {
            let key: Sobject = try keys.create(requests[0], with: kms.generate)
            created.append(key)
            try keys.expectSignature(of: key)
            return (key, nil)
        }
        if let key = created.first {
            examineFully(scratchKey: key.keyID, options)
            step("disable and enable") {
                try keys.change(.disable, key)
                let delay: Result<String?, any Error> = Result { try keys.expectRefusal(of: key) }
                try keys.change(.enable, key)
                _ = try delay.get()
                try keys.expectSignature(of: key)
                return (key, try delay.get())
            }
            step("rotate") {
                let new = try kms.rotate(key: key.name ?? "")
                guard new.pubKey != key.pubKey else { throw Self.surprise("the new version has the old public key") }
                for version in [new, key] { try keys.expectSignature(of: version) }
                return (key, nil)
            }
        }
        if let key = created.first, let name = key.name, let chainName = kms.certificateName(ofKey: name) {
            let site = ScratchSite(keys: keys, name: name)
            step("store and replace a chain") {
                // Transit deletes a chain with its key.
                if chainName != name { _ = try keys.request(for: chainName) }
                let result = Result { try site.storeAndReplaceChain() }
                if chainName != name, let chain = try kms.existing(chainName) { try keys.change(.delete, chain) }
                try result.get()
                return (key, nil)
            }
            step("revoke the old version") { (key, try site.revoke(key)) }
            if let client = kms as? AdminClient {
                step("store a renewer's record") {
                    try site.storeRecord(client)
                    return (key, nil)
                }
            }
        }
        step("import") {
            var request = requests[1]
            let own = try PrivateKey.generateEC(.nistP256, in: ToolContext.get())
            request.value = try own.der().withBytes { Data($0) }
            let key: Sobject = try keys.create(request, with: kms.create)
            created.append(key)
            guard try key.publicKeyInfo == own.subjectPublicKeyInfo() else {
                throw Self.surprise("the imported key has another public key")
            }
            try keys.expectSignature(of: key)
            return (key, nil)
        }
        // The KMS gets all deletions first, so that their delays overlap.
        let deletions: [Result<Void, any Error>] = created.map { key in Result { try keys.change(.delete, key) } }
        for (key, deletion) in zip(created, deletions) {
            step("delete") {
                do {
                    try deletion.get()
                } catch var failure as CommandFailure {
                    failure.remedy =
                        "Delete it yourself: kmsctl key delete --all-versions \((key.name ?? "").shellWord)"
                    throw failure
                }
                return (key, try keys.expectRefusal(of: key))
            }
        }
    }
}
