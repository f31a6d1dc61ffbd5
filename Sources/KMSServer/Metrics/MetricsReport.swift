internal import FoundationEssentials
internal import GRDB
internal import Glibc
internal import KMSStore

/// Everything there is to measure of a running server, in the order of kmsd.md.
struct MetricsReport {
    let core: KMSCore

    func text() async throws -> String {
        var out = Exposition()
        addServer(to: &out)
        addRequests(to: &out)
        addConnections(to: &out)
        try await addCore(to: &out)
        addProcess(to: &out)
        return out.text
    }

    private func addServer(to out: inout Exposition) {
        out.add("kmsd_build_info", .gauge, "1; the version is a label.", 1, ["version": Server.version])
        out.add("kmsd_ready", .gauge, "1 when requests are served and storage works.", core.notReady == nil ? 1 : 0)
        out.add(
            "kmsd_tls_certificate_end_timestamp_seconds", .gauge, "When the server's certificate ends, in Unix time.",
            core.metrics.certificateEnd.value)
    }

    private func addRequests(to out: inout Exposition) {
        let requests = core.metrics.requests
        out.add(
            "kmsd_requests_total", .counter, "Requests by route, method and class of the status.",
            samples: requests.all.map { (["route": $0.route, "method": $0.method, "status": $0.status], $0.count) })
        out.add(
            "kmsd_request_duration_seconds", "From the head of a request to its answer.", requests.duration, scale: 1e9)
        out.add("kmsd_requests_in_flight", .gauge, "Requests being answered.", core.metrics.inFlight.value)
        out.add(
            "kmsd_request_body_bytes", .gauge, "Bytes of their bodies, but for short ones.",
            core.metrics.bodyBytes.value)
        out.add(
            "kmsd_requests_refused_total", .counter, "Requests answered 503 because of a limit.",
            core.metrics.requestsRefused.value)
        out.add(
            "kmsd_crypto_operations_total", .counter, "Operations with keys by kind and algorithm.",
            samples: core.metrics.operations.all.map {
                (["operation": $0.name.operation, "algorithm": $0.name.algorithm], $0.count)
            })
        let logins = core.throttle
        out.add(
            "kmsd_logins_total", .counter, "Checks of API keys and passwords by outcome.",
            samples: [
                (["outcome": "accepted"], logins.accepted.value), (["outcome": "failed"], logins.refused.value),
                (["outcome": "throttled"], logins.throttled.value),
            ])
    }

    private func addConnections(to out: inout Exposition) {
        let metrics = core.metrics
        out.add("kmsd_connections", .gauge, "Open connections.", core.connections.count)
        out.add("kmsd_connections_opened_total", .counter, "Connections accepted.", metrics.connectionsOpened.value)
        out.add(
            "kmsd_connections_refused_total", .counter, "Connections closed at once because of a limit.",
            metrics.connectionsRefused.value)
        out.add(
            "kmsd_connections_evicted_total", .counter, "Waiting connections closed in favour of new ones.",
            metrics.connectionsEvicted.value)
        out.add(
            "kmsd_handshake_timeouts_total", .counter, "Connections closed during the TLS handshake, for its slowness.",
            metrics.handshakesTimedOut.value)
    }

    private func addCore(to out: inout Exposition) async throws {
        out.add("kmsd_sessions", .gauge, "Sessions that are alive.", core.sessions.count)
        out.add("kmsd_keys_cached", .gauge, "Parsed keys in memory.", core.keys.count)
        out.add("kmsd_apps_cached", .gauge, "Apps in memory.", core.apps.count)
        try? await core.audit.settle()
        let (records, archived) = try await core.pool.read { db in
            (try AuditStore.head(in: db)?.count ?? 0, try AuditStore.link(in: db)?.archived.sequence ?? 0)
        }
        out.add("kmsd_audit_records", .gauge, "Records of the audit log.", records)
        out.add("kmsd_audit_archived_records", .gauge, "Records of the audit log that were archived.", archived)
        out.add(
            "kmsd_audit_batch_records", "Records of operations that were committed together.", core.audit.batches)
        out.add(
            "kmsd_usage_tally_cpu_seconds_total", .counter, "CPU time for counting the uses of keys.",
            Double(core.chain.tallyTime.value) / 1e9)
        out.add("kmsd_database_bytes", .gauge, "Size of the database.", size(of: core.pool.path))
        out.add("kmsd_wal_bytes", .gauge, "Size of its write-ahead log.", size(of: core.pool.path + "-wal"))
        if let space = DiskSpace(of: core.pool.path) {
            out.add("kmsd_disk_free_bytes", .gauge, "Free on the disk of the data directory.", space.free)
            out.add("kmsd_disk_bytes", .gauge, "Size of that disk.", space.total)
        }
    }

    private func addProcess(to out: inout Exposition) {
        guard let process = ProcessFigures() else { return }
        out.add("process_cpu_seconds_total", .counter, "CPU time, user and system.", process.cpuSeconds)
        out.add("process_resident_memory_bytes", .gauge, "Resident memory.", process.residentBytes)
        out.add("process_virtual_memory_bytes", .gauge, "Address space.", process.virtualBytes)
        out.add("process_threads", .gauge, "Threads.", process.threads)
        out.add("process_open_fds", .gauge, "Open files, connections among them.", process.openFiles)
        out.add("process_max_fds", .gauge, "Open files that are allowed.", process.maximumFiles)
        out.add("process_start_time_seconds", .gauge, "Start, seconds since 1970.", process.started)
    }

    private func size(of file: String) -> Int {
        var status = stat()
        return stat(file, &status) == 0 ? Int(status.st_size) : 0
    }
}
