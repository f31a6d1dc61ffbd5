// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// Does with a scratch key what a renewer does with a site, and reads the results as a web server does.
struct ScratchSite {
    let keys: ScratchKeys
    let name: String

    private var kms: any KeyManager { keys.kms }

    /// Stores a chain, and replaces it. Its notes are as long as the part of a chain that fills a metadata field.
    func storeAndReplaceChain() throws {
        let key = try kms.key(name)
        for _ in 1...2 {
            var chain = try CertificateChain.placeholder(
                for: key.publicKeyInfo ?? [], names: [], rules: CertificateRules())
            chain.notes.predecessor = ""
            let room = (ChainMetadata.maxFieldBytes - (chain.notesText?.utf8.count ?? 0)) / 4 * 3
            chain.notes.predecessor = String(repeating: "0", count: room)
            try ChainStore(file: nil).write(chain, name: name, key: key, kms)
            let listed = try GroupContents(kms).sites.first { $0.key == name }?.chain
            guard listed?.der == chain.der, listed?.notes.predecessor == chain.notes.predecessor else {
                throw Diagnosis.surprise("the KMS does not list the chain as it was stored")
            }
        }
        guard try kms.chains(ofKey: name).count > 1 else {
            throw Diagnosis.surprise("the replaced chain is gone, so a rollback would fail")
        }
    }

    /// Returns a warning if the old version still signs.
    func revoke(_ old: Sobject) throws -> String? {
        let change = KeyChange.revoke(isCompromised: true)
        for target in try kms.plans(for: change, keys: [name], allVersions: true).flatMap(\.targets)
        where target.id == old.kid {
            _ = try kms.apply(change, to: target)
        }
        try keys.expectSignature(of: kms.key(name))
        return try keys.expectRefusal(of: old)
    }

    /// Creates, changes and deletes an object like a renewer's record, but with another field.
    func storeRecord(_ client: AdminClient) throws {
        var request = SobjectRequest()
        request.name = name + "-record"
        request.objType = .opaque
        request.groupID = try kms.key(name).groupID
        request.keyOps = [.appManageable]
        request.value = Data(name.utf8)
        let object = try kms.create(request)
        let check = Result {
            var change = SobjectRequest()
            change.customMetadata = ["kms-scratch": "changed"]
            try client.send(.patch, client.path(of: object), body: change, doing: "updating the record")
            let listed = try kms.inventory().first { $0.kid == object.kid }
            guard listed?.customMetadata == change.customMetadata, listed?.creator != nil else {
                throw Diagnosis.surprise("the KMS does not list the record with its metadata and its creator")
            }
        }
        try keys.change(.delete, object)
        try check.get()
    }
}
