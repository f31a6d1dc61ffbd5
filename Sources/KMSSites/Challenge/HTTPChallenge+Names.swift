// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSSupport

/// The files that tell NGINX for which names it answers. The next sync restores them after a reboot.
extension HTTPChallenge {
    /// - Parameter names: the host names by thumbprint. Their files replace all others.
    func setNames(_ names: [String: Set<String>]) throws {
        for thumbprint in Set(Self.entries(of: namesRoot)).union(names.keys) {
            let directory = "\(namesRoot)/\(thumbprint)"
            let wanted = names[thumbprint] ?? []
            let present = Set(Self.entries(of: directory))
            for name in present.subtracting(wanted) { unlink("\(directory)/\(name)") }
            guard !wanted.isEmpty else {
                rmdir(directory)
                continue
            }
            for path in [namesRoot, directory] where !Path.isTaken(path) {
                guard mkdir(path, 0o755) == 0, chmod(path, 0o755) == 0 else { throw PrivateFile.failure(path) }
            }
            for path in wanted.subtracting(present).map({ "\(directory)/\($0)" }) {
                guard mknod(path, S_IFREG | 0o644, 0) == 0 else { throw PrivateFile.failure(path) }
            }
        }
        rmdir(namesRoot)
    }

    /// The names that it answers now, except those of these thumbprints.
    func names(exceptOf others: Set<String>) -> [String] {
        Self.entries(of: namesRoot).filter { !others.contains($0) }.flatMap { Self.entries(of: "\(namesRoot)/\($0)") }
    }

    /// Lets another ACME client answer for these names again; nil for all.
    func removeNames(_ names: [String]?) throws {
        let thumbprints = names == nil ? [] : Self.entries(of: namesRoot)
        let remaining = thumbprints.map { ($0, Set(Self.entries(of: "\(namesRoot)/\($0)")).subtracting(names ?? [])) }
        try setNames(Dictionary(remaining) { first, _ in first })
    }

    private static func entries(of directory: String) -> [String] { (try? GivenFile.names(inFolder: directory)) ?? [] }
}
