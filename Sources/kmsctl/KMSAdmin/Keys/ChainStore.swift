// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSChains
import KMSModel
import OpenSSLCrypto

/// Where a key's current chain is: in the KMS, or in a file, which another machine may publish by HTTPS.
package struct ChainStore {
    /// A path or a URL.
    package let chainFile: String?
    /// Stores that share it share their connections.
    package var downloads: ChainDownloads = ChainDownloads()

    package init(file: String?) { chainFile = file }

    package var isRemote: Bool { chainFile.map(ChainDownloads.isURL) ?? false }

    /// A renewer's folder takes the place of the KMS.
    private func file(ofKey key: String, inFolderOf kms: any KeyManager) throws -> ChainStore? {
        guard chainFile == nil, let folder = kms.chainFolder else { return nil }
        return ChainStore(file: try folder.file(ofKey: key))
    }

    package func read(_ key: String, _ kms: any KeyManager) throws -> CertificateChain? {
        if let own = try file(ofKey: key, inFolderOf: kms) { return try own.readFile() }
        if chainFile != nil { return try readFile() }
        guard kms.storesChains else {
            throw CommandFailure(.input, "kmsctl stores no certificates in this KMS", remedy: "Specify --chain-file.")
        }
        return try kms.chain(ofKey: key)
    }

    /// The chain of the chain file, if there is one. This needs no KMS.
    package func readFile() throws -> CertificateChain? {
        if let chainFile, isRemote { return try downloads.chain(at: chainFile) }
        guard let chainFile, !PrivateFile.isMissingOrEmpty(chainFile) else { return nil }
        return try CertificateChain(file: chainFile)
    }

    /// Like `read`, but a missing chain is an error.
    package func current(_ key: String, _ kms: any KeyManager) throws -> CertificateChain {
        if let chain = try read(key, kms) { return chain }
        _ = try kms.key(key)
        throw CommandFailure(
            .notFound,
            "the key \"\(key)\" has no active certificate"
                + (chainFile.map { ": \($0) does not exist" } ?? " in \"\(kms.certificateName(ofKey: key) ?? key)\""),
            remedy: isRemote
                ? "Publish the chain file of the machine that renews it there."
                : "Store one with `kmsctl cert renew` or `kmsctl cert import`"
                    + (chainFile == nil ? "." : ", and the same --chain-file."))
    }

    /// The current and the earlier chains, the newest first. A rollback does not change the order.
    package func history(_ key: String, _ kms: any KeyManager) throws -> [CertificateChain] {
        if let own = try file(ofKey: key, inFolderOf: kms) { return try own.history(key, kms) }
        let current = try read(key, kms)
        return try Self.distinct(chainFile == nil ? kms.chains(ofKey: key) : current?.history ?? [])
    }

    /// The stored chain with this serial number, however old it is.
    package func chain(serial: String, _ key: String, _ kms: any KeyManager) throws -> CertificateChain? {
        let wanted: Substring = serial.uppercased().filter { $0 != ":" }.drop { $0 == "0" }
        func matches(_ chain: CertificateChain) -> Bool { chain.serial.drop { $0 == "0" } == wanted }
        if let current = try read(key, kms), matches(current) { return current }
        if let recent = try history(key, kms).first(where: matches) { return recent }
        return chainFile == nil && kms.chainFolder == nil ? try kms.allChains(ofKey: key).first(where: matches) : nil
    }

    /// Keeps the oldest place of each chain in a history.
    package static func distinct(_ all: [CertificateChain]) -> [CertificateChain] {
        var seen: Set<[[UInt8]]> = []
        return all.reversed().filter { seen.insert($0.der).inserted }.reversed()
    }

    /// Fails before a certificate is ordered if it could not be written.
    package func checkWritable() throws {
        guard let chainFile else { return }
        guard !isRemote else {
            throw CommandFailure(
                .input, "kmsctl cannot write to \(try ChainDownloads.url(chainFile))",
                remedy: "Run this command on the machine that renews the site. The other servers follow it.")
        }
        try PrivateFile.checkPlace(chainFile)
        try PrivateFile.checkContent(of: chainFile, isOnly: "a certificate chain", labels: ["CERTIFICATE"])
    }

    package func write(_ chain: CertificateChain, name: String, key: Sobject, _ kms: any KeyManager) throws {
        if let own = try file(ofKey: name, inFolderOf: kms) {
            try PrivateFile.makeFolder(of: own.chainFile ?? "")
            return try own.write(chain, name: name, key: key, kms)
        }
        if let chainFile {
            try checkWritable()
            let old = try? CertificateChain(file: chainFile)
            var new: CertificateChain = chain.overwriting(old)
            // Other servers learn of a key with another name only from the file.
            let isMoved: Bool = old.map { !$0.isFor(key) && (try? kms.version(ofKey: name, for: $0)) == nil } ?? false
            if isMoved || new.notes.keyNames != nil { new.setKeyName(name) }
            return try PrivateFile.write(try new.fileContent(), to: chainFile, mode: 0o644)
        }
        var request = Self.request(for: chain, name: name, key: key, kms)
        request.groupID = try kms.existing(request.name)?.groupID ?? key.groupID
        _ = try kms.store(certificate: request, replacing: true)
    }

    /// Stores a key's first chain in the KMS. That needs only the permission to create objects.
    package static func add(_ chain: CertificateChain, name: String, key: Sobject, _ kms: any KeyManager) throws {
        _ = try kms.store(certificate: request(for: chain, name: name, key: key, kms), replacing: false)
    }

    private static func request(for chain: CertificateChain, name: String, key: Sobject, _ kms: any KeyManager)
        -> SobjectRequest
    {
        var request = chain.material()
        request.name = kms.certificateName(ofKey: name)
        request.groupID = key.groupID
        // The next renewal replaces it.
        request.keyOps = [.verify, .appManageable]
        return request
    }
}
