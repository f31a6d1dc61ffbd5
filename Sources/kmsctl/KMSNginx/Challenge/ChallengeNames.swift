// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSSupport

/// The empty files ROOT/THUMBPRINT/HOST, which tell NGINX for which names it answers a renewer's challenges.
package struct ChallengeNames {
    private let root: String
    private let snippet: ChallengeSnippet

    init(_ nginx: LocalNginx, snippet: ChallengeSnippet) {
        self.snippet = snippet
        let pidFile = nginx.configuration.pidFile
        root = Self.persistentRoot(for: pidFile, nginx) ?? pidFile + ".kms-names"
    }

    /// A reboot empties /run, and SELinux closes its files to the workers. Containers and other users cannot write here.
    private static func persistentRoot(for pidFile: String, _ nginx: LocalNginx) -> String? {
        guard !ContainerStart.isInContainer, let run = ["/run/", "/var/run/"].first(where: pidFile.hasPrefix) else {
            return nil
        }
        var folder = stat()
        guard stat(Path.parent(of: nginx.directory), &folder) == 0, folder.st_uid == 0 else { return nil }
        let instance = pidFile.dropFirst(run.count).replacing(".pid", with: "").replacing("/", with: "-")
        return "/var/lib/kms-challenges-\(instance)"
    }

    package func directory(of thumbprint: String) -> String { "\(root)/\(thumbprint)" }

    func isInSnippet(_ thumbprint: String) -> Bool { snippet.nameDirectories.contains(directory(of: thumbprint)) }

    /// The names that NGINX answers now, except those of these thumbprints.
    package func all(exceptOf others: Set<String>) -> [String] {
        current.filter { !others.contains($0.key) }.flatMap(\.value)
    }

    /// Lets another ACME client answer for these names again; nil for all.
    package func remove(_ names: [String]?) throws {
        guard let names else { return try set([:]) }
        try set(current.mapValues { $0.subtracting(names) })
    }

    private var current: [String: Set<String>] {
        Dictionary(uniqueKeysWithValues: entries(of: root).map { ($0, Set(entries(of: directory(of: $0)))) })
    }

    /// - Parameter names: the host names by thumbprint. Their files replace all others.
    package func set(_ names: [String: Set<String>]) throws {
        for thumbprint in Set(entries(of: root)).union(names.keys) {
            let directory = "\(root)/\(thumbprint)"
            let wanted = names[thumbprint] ?? []
            let present = Set(entries(of: directory))
            for name in present.subtracting(wanted) { unlink("\(directory)/\(name)") }
            guard !wanted.isEmpty else {
                rmdir(directory)
                continue
            }
            for path in [root, directory] where !Path.isTaken(path) {
                guard mkdir(path, 0o755) == 0, chmod(path, 0o755) == 0 else { throw PrivateFile.failure(path) }
            }
            for path in wanted.subtracting(present).map({ "\(directory)/\($0)" }) {
                guard mknod(path, S_IFREG | 0o644, 0) == 0 else { throw PrivateFile.failure(path) }
            }
        }
        rmdir(root)
    }

    package func entries(of directory: String) -> [String] { (try? GivenFile.names(inFolder: directory)) ?? [] }
}
