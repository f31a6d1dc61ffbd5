internal import Glibc

/// Operations on file names.
package enum Path {
    /// The directory that a path is in.
    package static func parent(of path: String) -> String {
        guard let slash = path.lastIndex(of: "/") else { return "." }
        return slash == path.startIndex ? "/" : String(path[..<slash])
    }

    /// Whether anything has this name, a dangling symbolic link included.
    package static func isTaken(_ path: String) -> Bool {
        var status = stat()
        return lstat(path, &status) == 0
    }

    /// The absolute path without symbolic links. After nil, errno has the cause.
    package static func resolved(_ path: String) -> String? {
        guard let resolved = realpath(path, nil) else { return nil }
        defer { free(resolved) }
        return String(cString: resolved)
    }

    /// The content of a symbolic link, or nil for any other path.
    package static func link(at path: String) -> String? {
        var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
        let count = readlink(path, &buffer, buffer.count)
        return count > 0 ? String(decoding: buffer[..<count].map { UInt8(bitPattern: $0) }, as: UTF8.self) : nil
    }

    /// The path that a chain of symbolic links ends at, whether it exists or not. Any other path is returned as it is.
    package static func target(of path: String) -> String {
        var path = path
        // Linux follows at most 40 links.
        for _ in 0..<40 {
            guard let next = link(at: path) else { break }
            path = next.hasPrefix("/") ? next : parent(of: path) + "/" + next
        }
        return path
    }
}
