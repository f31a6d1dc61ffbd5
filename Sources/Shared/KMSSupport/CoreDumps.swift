internal import Glibc

/// A core dump would put every key and password in use on a disk.
package enum CoreDumps {
    package static func disable() {
        var limit = rlimit(rlim_cur: 0, rlim_max: 0)
        setrlimit(__rlimit_resource_t(RLIMIT_CORE.rawValue), &limit)
        // Linux ignores that limit if it pipes dumps to a program. An empty filter leaves the memory out of them.
        let filter = open("/proc/self/coredump_filter", O_WRONLY | O_CLOEXEC)
        guard filter >= 0 else { return }
        _ = write(filter, "0", 1)
        close(filter)
    }
}
