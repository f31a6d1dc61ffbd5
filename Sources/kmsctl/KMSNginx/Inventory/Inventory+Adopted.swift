// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSServing
import KMSSupport

extension Inventory {
    /// The entries of `sites.json`, also those that NGINX no longer uses.
    func adoptedSites(_ list: SiteList) -> [InstalledSite] {
        var blocksByKey: [String: [NginxSite]] = [:]
        for block in uses.sites {
            for key in block.keys { blocksByKey[nginx.configuration.resolve(key).realPath, default: []].append(block) }
        }
        // A later adoption can give a site's lines to another entry, as when its key was replaced by hand.
        var successors: [SiteList.Edit.Line: Set<String>] = [:]
        for entry in list.sites where uses.keyFiles.contains(nginx.file(entry.keyFile)) {
            for edit in entry.edits { successors[edit.line] = Set(entry.hosts) }
        }
        return list.sites.flatMap { entry -> [InstalledSite] in
            var entry = entry
            // A kill or a template can leave the lines that the site had before it followed its stored chain.
            if blocksByKey[nginx.file(entry.name + ".key")] != nil {
                entry.files.removeAll { [entry] in $0 == entry.combinedFile }
            }
            let keyFile = nginx.file(entry.keyFile)
            let isSuperseded =
                !uses.keyFiles.contains(keyFile) && !entry.edits.isEmpty
                && entry.edits.filter(\.isOfKey).allSatisfy {
                    successors[$0.line]?.isDisjoint(with: entry.hosts) == false
                }
            guard !isSuperseded else { return [] }
            guard !entry.hasCombinedFile, let blocks = blocksByKey[keyFile] else {
                return [InstalledSite(entry, in: nginx.directory)]
            }
            let pairs = blocks.flatMap(pairs).filter { nginx.configuration.resolve($0.key).realPath == keyFile }
            return sites(of: entry, certificates: pairs.map(\.certificate).unique)
        }
    }

    /// The KMS stores one chain for a key. So several certificates of one key follow none.
    private func sites(of entry: SiteList.Entry, certificates: [String]) -> [InstalledSite] {
        guard certificates.count > 1 else {
            return [InstalledSite(entry, in: nginx.directory, certificateFile: certificates.first)]
        }
        return certificates.enumerated().map { index, file in
            var site = InstalledSite(
                entry, in: nginx.directory, name: "\(entry.name).\(index + 1)", certificateFile: file)
            site.hosts = []
            site.store = nil
            return site
        }
    }
}

extension LocalNginx {
    /// The path of a file in kmsctl's directory.
    package func file(_ name: String) -> String { "\(directory)/\(name)" }

    /// Whether a directive's argument names a file in kmsctl's directory.
    package func owns(_ argument: String) -> Bool {
        Path.parent(of: configuration.resolve(argument).realPath) == directory
    }

    /// What a command needs to select this NGINX, with a leading space.
    package var option: String { isDefault ? "" : " --nginx-conf \(path.shellWord)" }
}
