// SPDX-License-Identifier: Apache-2.0
import Glibc

extension NginxConfiguration {
    /// The workers' user, if that user lacks this access.
    ///
    /// It asks the kernel with that user's IDs, so that ACLs and parent directories apply. Only root can; others get nil.
    package func worker(denied mode: Int32, to path: String) -> String? {
        let user = values(of: "user").first ?? "nobody"
        let group = arguments(of: "user").first?.dropFirst().first ?? user
        guard geteuid() == 0, let account = getpwnam(user)?.pointee else {
            return nil
        }
        var ownGroups = [gid_t](repeating: 0, count: 65_536)
        let (count, ownGroup) = (getgroups(65_536, &ownGroups), getegid())
        let gid = getgrnam(group)?.pointee.gr_gid ?? account.pw_gid
        defer { _ = (seteuid(0), setegid(ownGroup), setgroups(Int(count), ownGroups)) }
        return initgroups(user, gid) == 0 && setegid(gid) == 0 && seteuid(account.pw_uid) == 0
            && faccessat(AT_FDCWD, path, mode, AT_EACCESS) != 0 ? user : nil
    }
}
