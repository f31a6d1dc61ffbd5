// SPDX-License-Identifier: Apache-2.0
import CProcess
import Glibc

/// A file's owner, mode and extended attributes. Linux stores the ACL and the SELinux label in the latter.
struct FileAttributes {
    private var status: stat = stat()
    private var extended: [[CChar]: [UInt8]] = [:]

    /// Linux's limit for a value, and for the list of names.
    private static var maxBytes: Int { 1 << 16 }
    private static var aclName: String { "system.posix_acl_access" }
    /// The kernel derives these from the content.
    private static var derivedNames: [[CChar]] { ["security.ima", "security.evm"].map { Array($0.utf8CString) } }

    /// After nil, errno has the cause.
    init?(of path: String) {
        guard stat(path, &status) == 0 else { return nil }
        var names: [CChar] = Array(repeating: 0, count: Self.maxBytes)
        let length: Int = listxattr(path, &names, Self.maxBytes)
        guard length >= 0 || errno == EOPNOTSUPP else { return nil }
        for name in names.prefix(max(length, 0)).split(separator: 0).map({ Array($0) + [0] })
        where !Self.derivedNames.contains(name) {
            guard let value = Self.value({ getxattr(path, name, $0, Self.maxBytes) }) else { return nil }
            extended[name] = value
        }
    }

    /// Gives them to a file that has its content already, because a write clears some. After false, errno has the cause.
    func apply(to descriptor: CInt) -> Bool {
        guard fchown(descriptor, status.st_uid, status.st_gid) == 0 else { return false }
        // A new file inherits the default ACL of its directory.
        let hasACL: Bool = fgetxattr(descriptor, Self.aclName, nil, 0) > 0
        guard !hasACL || fremovexattr(descriptor, Self.aclName) == 0 else { return false }
        // Setting a label needs a permission, even if it is unchanged.
        for (name, value) in extended where Self.value({ fgetxattr(descriptor, name, $0, Self.maxBytes) }) != value {
            guard fsetxattr(descriptor, name, value, value.count, 0) == 0 else { return false }
        }
        return fchmod(descriptor, status.st_mode & 0o7777) == 0
    }

    private static func value(_ read: (UnsafeMutableRawPointer?) -> Int) -> [UInt8]? {
        var bytes: [UInt8] = Array(repeating: 0, count: maxBytes)
        let length: Int = bytes.withUnsafeMutableBytes { read($0.baseAddress) }
        return length >= 0 ? Array(bytes.prefix(length)) : nil
    }
}
