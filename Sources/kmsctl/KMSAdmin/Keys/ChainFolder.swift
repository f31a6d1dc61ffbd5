// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import Glibc
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport

/// The chain files of a renewer that stores no chains in the KMS.
///
/// A site keeps its file when it moves to a key with another name, because other machines download that file.
package struct ChainFolder {
    package let path: String
    /// The files whose names are not those of their keys, by key.
    private let named: [String: String]
    /// The renewer, if the sites are a group's.
    package var renewer: RenewerRecord?

    package init(_ path: String, named: [String: String] = [:]) {
        self.path = path
        self.named = named
    }

    /// The site's file, which need not exist.
    package func file(ofKey name: String) throws -> String {
        if let file = named[name] { return file }
        let own = "\(path)/\(name).crt"
        guard !Path.isTaken(own) else { return own }
        return try files().first { (try? CertificateChain(file: $0))?.notes.keyNames?.values.contains(name) == true }
            ?? own
    }

    /// Each file's current key, with its site or the reason why that cannot be read.
    func sites() throws -> [(key: String, site: Result<StoredSite, CommandFailure>)] {
        try files().map { file in
            let first = named.first { $0.value == file }?.key ?? String(file.fileName.dropLast(".crt".count))
            let site = Result { try self.site(in: file, firstKey: first) }.mapError { CommandFailure($0) }
            return ((try? site.get())?.key ?? first, site)
        }
    }

    package func site(ofKey name: String) throws -> StoredSite { try site(in: file(ofKey: name), firstKey: name) }

    private func site(in file: String, firstKey: String) throws -> StoredSite {
        let chain = try CertificateChain(file: file)
        var status = stat()
        guard stat(file, &status) == 0 else { throw PrivateFile.failure(file) }
        return StoredSite(
            key: chain.keyName ?? firstKey, groupID: nil, chain: chain, storedAt: Int64(status.st_mtim.tv_sec))
    }

    private func files() throws -> [String] {
        guard named.isEmpty else { return named.values.sorted() }
        guard Path.isTaken(path) else { return [] }
        return try GivenFile.names(inFolder: path).filter { $0.hasSuffix(".crt") }.sorted().map { "\(path)/\($0)" }
    }
}

extension KeyManager {
    /// Whether `ChainStore(file: nil)` has a place for chains.
    package var hasChainStore: Bool { storesChains || chainFolder != nil }

    /// Adds the chains of the site's file, and its keys with other names.
    func completing(_ history: KeyHistory?, ofKey name: String, in folder: ChainFolder) throws -> KeyHistory {
        let chains = try folder.site(ofKey: name).chain.history
        var versions = try history?.versions ?? [key(name)]
        if let last = versions.last { versions += try successors(ofKey: self.name(of: last)) }
        // Some KMSs hide the public key of a disabled key.
        versions.removeAll { $0.pubKey == nil }
        for chain in chains where !versions.contains(where: chain.isFor) {
            versions.insert(try formerKey(of: chain, named: chain.keyName ?? name), at: 0)
        }
        if !storesChains {
            for index in versions.indices where !versions[index].enabled { versions[index].keyOps = [] }
        }
        return KeyHistory(versions: versions, ending: history?.ending ?? .immediate) {
            try chains + (history?.chains() ?? [])
        }
    }

    /// A key that is gone signs nothing, but its certificates may still need a revocation.
    private func formerKey(of chain: CertificateChain, named name: String) throws -> Sobject {
        if try existing(name) != nil, let version = try version(ofKey: name, for: chain) { return version }
        var gone = Sobject(kid: nil, name: name, objType: .ec, keyOps: [], enabled: false, publicOnly: false)
        gone.pubKey = Data(chain.publicKeyInfo)
        return gone
    }
}
