internal import FoundationEssentials
internal import GRDB
internal import Glibc
package import KMSFleet
package import KMSStore

/// Everything there is to measure of a running server, in the order of monitoring.md.
struct MetricsReport {
    let core: KMSCore

    func text() async throws -> String {
        var out = Exposition()
        addServer(to: &out)
        if let fleet = try await FleetWatch(core: core).summary() {
            try await addStoredCertificates(to: &out, servedStarts: fleet.servedStarts)
            fleet.write(to: &out)
        }
        addRequests(to: &out)
        addConnections(to: &out)
        try await addCore(to: &out)
        try await addBackup(to: &out)
        addProcess(to: &out)
        return out.text
    }

    private func addServer(to out: inout Exposition) {
        out.add("kmsd_build_info", .gauge, "Always 1; the version is a label.", 1, ["version": Server.version])
        out.add("kmsd_ready", .gauge, "1 when requests are served and storage works.", core.notReady == nil ? 1 : 0)
        out.add(
            "kmsd_tls_certificate_end_timestamp_seconds", .gauge, "Server certificate expiry, in Unix time.",
            core.metrics.certificateEnd.value)
        out.add(
            "kmsd_tls_certificate_start_timestamp_seconds", .gauge, "Start of the server certificate, in Unix time.",
            core.metrics.certificateStart.value)
    }

    private func addStoredCertificates(to out: inout Exposition, servedStarts: [String: Int64]) async throws {
        let (certificates, context) = (core.metrics.storedCertificates, core.engine.context)
        let status = try await core.pool.read { db in
            try certificates.status(in: db, context, servedStarts: servedStarts)
        }
        guard let expiry = status else { return }
        out.add(
            "kmsd_stored_certificate_expiry_timestamp_seconds", .gauge,
            "Earliest expiry of the stored certificates in use, in Unix time.", expiry.earliest)
        out.add(
            "kmsd_stored_certificate_expiring", .gauge, "1 if a stored certificate is near the end of its lifetime.",
            expiry.isExpiring ? 1 : 0)
    }

    private func addRequests(to out: inout Exposition) {
        let requests = core.metrics.requests
        out.add(
            "kmsd_requests_total", .counter, "Requests by route, method and status class.",
            samples: requests.all.map { (["route": $0.route, "method": $0.method, "status": $0.status], $0.count) })
        out.add(
            "kmsd_request_duration_seconds", "Time from request headers to response.", requests.duration, scale: 1e9)
        out.add("kmsd_requests_in_flight", .gauge, "Requests in progress.", core.metrics.inFlight.value)
        out.add(
            "kmsd_waiting_operations", .gauge, "Slow operations that wait for a thread.",
            core.metrics.waitingOperations.value)
        out.add(
            "kmsd_request_body_bytes", .gauge, "Body bytes of requests in progress, excluding small bodies.",
            core.metrics.bodyBytes.value)
        out.add(
            "kmsd_requests_refused_total", .counter, "Requests rejected with 503 because of a limit.",
            core.metrics.requestsRefused.value)
        out.add(
            "kmsd_crypto_operations_total", .counter, "Cryptographic operations by type and algorithm.",
            samples: core.metrics.operations.all.map {
                (["operation": $0.name.operation, "algorithm": $0.name.algorithm], $0.count)
            })
        let logins = core.throttle
        out.add(
            "kmsd_logins_total", .counter, "API key and password checks by outcome.",
            samples: [("accepted", logins.accepted), ("failed", logins.refused), ("throttled", logins.throttled)]
                .map { (["outcome": $0], $1.value) })
    }

    private func addConnections(to out: inout Exposition) {
        let metrics = core.metrics
        out.add("kmsd_connections", .gauge, "Open connections.", core.connections.count)
        out.add("kmsd_connections_opened_total", .counter, "Connections accepted.", metrics.connectionsOpened.value)
        out.add(
            "kmsd_connections_refused_total", .counter, "Connections rejected because of a limit.",
            metrics.connectionsRefused.value)
        out.add(
            "kmsd_connections_evicted_total", .counter, "Idle connections closed to admit new ones.",
            metrics.connectionsEvicted.value)
        out.add(
            "kmsd_handshake_timeouts_total", .counter, "TLS handshakes that timed out.",
            metrics.handshakesTimedOut.value)
    }

    private func addCore(to out: inout Exposition) async throws {
        out.add("kmsd_sessions", .gauge, "Active sessions.", core.sessions.count)
        out.add(
            "kmsd_sessions_evicted_total", .counter, "Sessions ended to admit new ones.", core.sessions.evicted.value)
        out.add("kmsd_keys_cached", .gauge, "Parsed keys in memory.", core.keys.count)
        out.add("kmsd_apps_cached", .gauge, "Apps in memory.", core.apps.count)
        try? await core.audit.settle()
        let (records, archived) = try await core.pool.read { db in
            (try AuditStore.head(in: db)?.count ?? 0, try AuditStore.link(in: db)?.archived.sequence ?? 0)
        }
        out.add("kmsd_audit_records", .gauge, "Audit log records.", records)
        out.add("kmsd_audit_archived_records", .gauge, "Archived audit log records.", archived)
        if let forwarding = core.forwarder.withLock({ $0 })?.status {
            out.add(
                "kmsd_audit_forward_pending_records", .gauge, "Audit records that wait to be forwarded.",
                max(0, records - forwarding.position))
            out.add(
                "kmsd_audit_forward_stalled", .gauge, "1 if audit records cannot be forwarded.",
                forwarding.stall == nil ? 0 : 1)
            out.add(
                "kmsd_audit_forward_lost_records_total", .counter, "Audit records that will never be forwarded.",
                forwarding.lostRecords)
        }
        out.add(
            "kmsd_audit_batch_records", "Audit records of operations per commit.", core.audit.batches)
        out.add(
            "kmsd_usage_tally_cpu_seconds_total", .counter, "CPU time spent on key usage statistics.",
            Double(core.chain.tallyTime.value) / 1e9)
        out.add("kmsd_database_bytes", .gauge, "Size of the database.", size(of: core.pool.path))
        out.add("kmsd_wal_bytes", .gauge, "Size of the write-ahead log.", size(of: core.pool.path + "-wal"))
        if let space = DiskSpace(of: core.pool.path) {
            out.add("kmsd_disk_free_bytes", .gauge, "Free space on the data directory's disk.", space.free)
            out.add("kmsd_disk_bytes", .gauge, "Size of the data directory's disk.", space.total)
        }
    }

    private func addBackup(to out: inout Exposition) async throws {
        guard let status = try? FileLimit.withSpareDescriptors({ BackupStatus.current(in: core.directory) }) else {
            return
        }
        let copy = try await core.pool.read(status.copy(continuedBy:))
        out.add(
            "kmsd_backup_last_success_timestamp_seconds", .gauge,
            "Last backup that has passed the checks of a restore, in Unix time; 0 if none.", status.lastSuccess)
        out.add(
            "kmsd_backup_last_copy_timestamp_seconds", .gauge,
            "Last tested backup on another disk or machine, in Unix time; 0 if none.", copy?.time ?? 0)
        let hasFailed = status.hasFailed || status.isDamaged || !status.failedCopies.isEmpty || core.backups.hasFailed
        out.add(
            "kmsd_backup_failed", .gauge, "1 if the last backup or its copy has failed, or is damaged.",
            hasFailed ? 1 : 0)
    }

    private func addProcess(to out: inout Exposition) {
        guard let process = ProcessFigures() else { return }
        out.add("process_cpu_seconds_total", .counter, "CPU time, user and system.", process.cpuSeconds)
        out.add("process_resident_memory_bytes", .gauge, "Resident memory.", process.residentBytes)
        out.add("process_virtual_memory_bytes", .gauge, "Address space.", process.virtualBytes)
        out.add("process_threads", .gauge, "Threads.", process.threads)
        out.add("process_open_fds", .gauge, "Open file descriptors, including connections.", process.openFiles)
        out.add("process_max_fds", .gauge, "Maximum number of open file descriptors.", process.maximumFiles)
        out.add("process_start_time_seconds", .gauge, "Process start time, in Unix time.", process.started)
    }

    private func size(of file: String) -> Int {
        var status = stat()
        return stat(file, &status) == 0 ? Int(status.st_size) : 0
    }
}

extension Exposition {
    /// - Parameter scale: how many of the histogram's units make one of the exposed.
    package mutating func add(_ name: String, _ help: String, _ histogram: Histogram, scale: Double = 1) {
        add(
            histogram: name, help, bounds: histogram.bounds.map { Double($0) / scale }, counts: histogram.cumulative,
            sum: Double(histogram.sum) / scale)
    }
}
