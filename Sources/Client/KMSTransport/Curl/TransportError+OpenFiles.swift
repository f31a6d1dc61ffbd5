// SPDX-License-Identifier: Apache-2.0
import Glibc

extension TransportError {
    /// The error for a descriptor that could not be opened; nil unless `errno` means a limit of open files.
    init?(openFiles errno: Int32, endpoint: String) {
        var limit = rlimit()
        let cause: String
        if errno == ENFILE {
            cause = "the system has reached its limit of open files; raise fs.file-max"
        } else if errno == EMFILE, getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 {
            cause =
                "the process has reached its limit of \(limit.rlim_cur) open files; raise RLIMIT_NOFILE (NGINX:"
                + " worker_rlimit_nofile)"
        } else {
            return nil
        }
        self.init(.refused, "\(endpoint): \(cause)", wasNeverSent: true)
    }
}
