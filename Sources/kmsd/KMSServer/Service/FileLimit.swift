internal import Glibc
internal import KMSStore
internal import Logging
internal import NIOCore

/// Each connection is an open file, and the usual soft limit of 1024 is soon reached.
enum FileLimit {
    /// Files beside connections: the database's, a backup's, the listeners, and three for each event loop.
    private static var others: Int { 64 + 3 * System.coreCount }

    /// Guards checks that read files, and that would take a file that they cannot open for missing or damaged.
    static func requireSpareDescriptors() throws(KMSError) {
        var probes: [CInt] = []
        defer { for probe in probes { close(probe) } }
        for _ in 0..<4 {
            let probe: CInt = open("/dev/null", O_RDONLY | O_CLOEXEC)
            if probe >= 0 {
                probes.append(probe)
            } else if errno == EMFILE || errno == ENFILE {
                throw KMSError(
                    .serviceUnavailable,
                    "kmsd is out of file descriptors; raise its open file limit (LimitNOFILE, ulimit -n)")
            }
        }
    }

    /// Discards the result of such a check if descriptors were short before or after it.
    static func withSpareDescriptors<Value>(_ check: () throws -> Value) throws -> Value {
        try requireSpareDescriptors()
        let value: Value = try check()
        try requireSpareDescriptors()
        return value
    }

    /// Raises the soft limit to the hard one and lowers the number of connections to what that allows: a connection that
    /// is refused is better than one that nobody accepts.
    static func fitting(_ limits: Limits, logger: Logger) -> Limits {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return limits }
        if limit.rlim_cur < limit.rlim_max {
            limit.rlim_cur = limit.rlim_max
            // Should that fail, the server works with fewer connections.
            _ = setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
            _ = getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
        }
        let possible = max(1, (Int(exactly: limit.rlim_cur) ?? .max) - others)
        guard limits.connections > possible else { return limits }
        logger.notice(
            "limits.connections cannot be reached; raise the open file limit (LimitNOFILE, ulimit -n)",
            metadata: ["connections": "\(possible)"])
        var limits = limits
        limits.connections = possible
        return limits
    }
}
