// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSNginx
import KMSSupport

extension Inventory {
    /// The files of the per-site units, and each `kms-KEY.pem` that NGINX uses or that is beside nginx.conf.
    func deployedSites(_ units: SiteUnits) -> [Site] {
        let directory = Path.parent(of: nginx.directory)
        let nearby = ((try? GivenFile.names(inFolder: directory)) ?? []).map { "\(directory)/\($0)".realPath }
        let unitKeys = units.keysByFile
        var names = Set(sites.map(\.name))
        return uses.files.union(nearby).sorted().compactMap { file in
            guard !has(file), let stem = unitKeys[file] ?? Self.stem(of: file) else { return nil }
            let source = KeySource(file, in: nginx.configuration)
            // A lost or damaged file stays a site. One with a private key was never the agent's.
            let isDamaged = source.isInKMS == nil && uses.keyFiles.contains(file) && !file.contains("$")
            guard source.reference != nil || isDamaged else { return nil }
            let key = unitKeys[file] ?? source.reference?.keyName(expected: stem) ?? stem
            let options = units.deployment(of: key)
            return Site(
                name: names.insert(stem).inserted ? stem : file, origin: .deployed, certificateFile: file,
                keyFile: file,
                slot: options?.values(of: "--slot").last ?? source.reference?.token, key: key,
                store: ChainStore(file: options?.values(of: "--chain-file").last),
                renewedBy: units.renewedBy(key),
                hasOwnTimer: Timers.isEnabled(Timers.deployment(of: stem)))
        }
    }

    private static func stem(of file: String) -> String? {
        let name = file.fileName
        guard name.hasPrefix("kms-"), name.hasSuffix(".pem") else { return nil }
        return String(name.dropFirst("kms-".count).dropLast(".pem".count))
    }
}
