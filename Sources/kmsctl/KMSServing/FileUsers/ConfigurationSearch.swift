// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSSupport

/// Visits every text file and symbolic link below some directories once.
package struct ConfigurationSearch {
    package enum Finding {
        case text([UInt8])
        case link
    }

    /// The files and directories that are unreadable or too large.
    package private(set) var gaps: [String] = []
    private var ignored: Set<String>

    private var visited: Set<[UInt64]> = []
    private var linkedDirectories: [String] = []

    private static var maxFileBytes: Int { 64 << 20 }
    private static var maxEntries: Int { 500_000 }
    /// A link can lead to a large tree of programs or data.
    private static var maxLinkedEntries: Int { 5_000 }

    /// These grant permissions, or have no settings.
    private static var passivePaths: [String] {
        ["/etc/apparmor", "/etc/apparmor.d", "/etc/selinux", "/etc/alternatives", "/dev", "/proc", "/sys"]
    }

    /// - Parameter paths: files and directories that are not visited.
    package init(ignoring paths: [String]) { ignored = Set((paths + Self.passivePaths).map(\.realPath)) }

    /// - Parameter root: the prefix of the usual paths, such as /etc.
    /// - Parameter home: the directory of a server's configuration, which can be elsewhere.
    package mutating func run(
        below root: String, home: String?, and folders: [String] = [], files: [String] = [],
        _ visit: (String, Finding) -> Void
    ) {
        var roots = ["/etc", "/usr/local/etc"].map { root + $0 }
        // A server with its own prefix has its neighbors there.
        if let home { roots += [Path.parent(of: home) + "/etc", home] }
        ignored.insert(ModuleSettings.serviceFolder(below: root).realPath)
        var budget: Int = Self.maxEntries
        for root in roots.compactMap(Path.resolved) { budget -= walk(root, limit: budget, visit) }
        for file in files where !isIgnored(file) {
            var status = stat()
            if stat(file, &status) == 0 { read(file, status, visit) }
        }
        linkedDirectories += folders
        while let directory = linkedDirectories.popLast() {
            budget -= walk(directory, limit: min(budget, Self.maxLinkedEntries), visit)
        }
    }

    /// Walks breadth first, and returns the number of entries.
    private mutating func walk(_ root: String, limit: Int, _ visit: (String, Finding) -> Void) -> Int {
        var queue: ArraySlice<String> = isIgnored(root) ? [] : [root]
        var count: Int = 0
        while let directory = queue.popFirst() {
            var status: stat = stat()
            guard stat(directory, &status) == 0, isNew(status) else { continue }
            guard let names = try? GivenFile.names(inFolder: directory) else {
                gaps.append(directory)
                continue
            }
            // acme.sh's own code has patterns that match any certificate's files.
            let code = Subprocess.isProgram(directory + "/acme.sh") ? ["acme.sh", "deploy", "dnsapi", "notify"] : []
            for name in names.sorted() where !Self.isRecord(name) && !code.contains(name) {
                guard count < limit else {
                    gaps.append(root)
                    return count
                }
                count += 1
                let path: String = directory == "/" ? "/" + name : "\(directory)/\(name)"
                guard !ignored.contains(path), lstat(path, &status) == 0 else { continue }
                switch status.st_mode & S_IFMT {
                case S_IFDIR: queue.append(path)
                case S_IFLNK: follow(path, visit)
                default: read(path, status, visit)
                }
            }
        }
        return count
    }

    private mutating func follow(_ link: String, _ visit: (String, Finding) -> Void) {
        visit(link, .link)
        var status: stat = stat()
        guard let target = Path.resolved(link), !isIgnored(target), stat(target, &status) == 0 else { return }
        if status.st_mode & S_IFMT == S_IFDIR { linkedDirectories.append(target) } else { read(link, status, visit) }
    }

    private mutating func read(_ path: String, _ status: stat, _ visit: (String, Finding) -> Void) {
        guard status.st_mode & S_IFMT == S_IFREG, status.st_size > 0, isNew(status) else { return }
        guard var file = try? GivenFile(path: path, limit: Self.maxFileBytes) else { return gaps.append(path) }
        defer { file.bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        if !file.bytes.prefix(1_024).contains(0) { visit(path, .text(file.bytes)) }
    }

    private mutating func isNew(_ status: stat) -> Bool {
        visited.insert([UInt64(status.st_dev), UInt64(status.st_ino)]).inserted
    }

    private func isIgnored(_ path: String) -> Bool { path.ancestry.contains(where: ignored.contains) }

    /// Whether the name is that of version control, documentation, a log, sync's state, or a file that kmsctl has put out of use.
    private static func isRecord(_ name: String) -> Bool {
        [".git", ".hg", ".bzr", ".svn", ".etckeeper", "README"].contains(where: name.hasPrefix)
            || name.contains(".kmsctl") || name.hasSuffix(".log")
            || name.contains(".log.") || name.contains(".kms-")
    }
}
