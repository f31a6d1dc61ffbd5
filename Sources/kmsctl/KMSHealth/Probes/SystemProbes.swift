// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSSupport

extension MachineFacts {
    /// A chain, its backup and an order's files fit into this.
    private static var minFreeBytes: Double { 1_048_576 }

    package mutating func probeDisk(of directory: String) {
        var disk = statvfs()
        guard statvfs(directory, &disk) == 0 else {
            if errno != ENOENT { failedProbes.append(PrivateFile.failure(directory)) }
            return
        }
        // A read-only image has no free blocks, and a file system without limits has no totals.
        guard disk.f_flag & UInt(ST_RDONLY) == 0 else { return }
        let lacksBlocks = disk.f_blocks > 0 && Double(disk.f_bavail) * Double(disk.f_frsize) < Self.minFreeBytes
        let lacksFiles = disk.f_files > 0 && disk.f_ffree == 0
        if lacksBlocks || lacksFiles { fullDirectories.append(directory) }
    }

    /// As `lastRuns`, this leaves out the jobs that tell the KMS their own result. A copy in a report would outlive a repair.
    package static var selfReportingJobs: [String: Int64] {
        let timers = [SyncTimer.name, RenewerTimer.name] + FailedRun.backupUnits.map { $0 + ".timer" }
        return Dictionary(uniqueKeysWithValues: timers.map { ($0, .max) })
    }

    /// Asks systemd what a reboot would not start, and which timer's job has failed.
    ///
    /// - Parameter servers: the units of the servers that a reboot must start.
    /// - Parameter lastRuns: when a run last recorded its own result, by its timer.
    package mutating func probeUnits(_ timers: Timers, servers: [String], lastRuns: [String: Int64], at now: Int64) {
        probeAlarm(timers, isNeeded: false)
        guard Systemd.isRunning else { return }
        do {
            let units = try timers.units.get()
            let needed = ["kmsd.service", SyncTimer.name, RenewerTimer.name] + servers
            disabledUnits = try Self.disabled(among: needed.filter(units.active.contains))
            for service in units.failed.sorted() {
                let timer = service.replacing(".service", with: ".timer")
                guard units.active.contains(timer), timer != StatusTimer.name else { continue }
                let run = try Self.lastRun(of: service, at: now)
                if let recorded = lastRuns[timer], recorded >= run.since { continue }
                failedRuns.append(run)
            }
        } catch {
            failedProbes.append(CommandFailure(error))
        }
    }

    /// - Parameter isNeeded: whether no other machine would announce this one's failures.
    package mutating func probeAlarm(_ timers: Timers, isNeeded: Bool) {
        guard geteuid() == 0 else { return }
        do {
            guard let alarm = try Alarm() else { return lacksAlarm = isNeeded }
            alarmFailure = AlarmHistory.load().deliveryFailure
            lacksAlarmTimer = (isNeeded || !alarm.isDefault) && Systemd.isRunning && !timers.isRunning(StatusTimer.name)
        } catch {
            alarmFailure = CommandFailure(error).message
        }
    }

    private static func disabled(among units: [String]) throws -> [String] {
        guard !units.isEmpty else { return [] }
        // `show` would give the state of the last daemon-reload. This command fails if no unit has a file.
        let output = try Subprocess.capture(
            ["systemctl", "list-unit-files", "--no-legend", "--full"] + units, environment: .basic
        ).output
        let rows = output.split(separator: "\n").map { $0.split(separator: " ") }
        return units.filter { unit in rows.contains { $0.starts(with: [unit[...], "disabled"]) } }
            .map { $0.replacing(".service", with: "") }
    }

    private static func lastRun(of service: String, at now: Int64) throws -> FailedRun {
        func number(_ property: String) throws -> Int64 {
            let text = try Systemd.systemctl("show", "--value", "--property=" + property, "--", service)
            guard let value = Int64(text.prefix(while: \.isNumber)) else {
                throw CommandFailure(.input, "systemd shows no \(property) for \(service)")
            }
            return value
        }
        var uptime = timespec()
        clock_gettime(CLOCK_MONOTONIC, &uptime)
        let age = try Int64(uptime.tv_sec) - number("InactiveExitTimestampMonotonic") / 1_000_000
        let status = try Int32(clamping: number("ExecMainStatus"))
        let outage = CommandFailure.Code.unreachable.exit
        // Both clocks were rounded, so the run can have begun a second earlier.
        var run = FailedRun(
            command: "systemctl start \(service.shellWord)", cause: "see `journalctl -u \(service.shellWord)`",
            since: now - age - 1, mayBeOver: [outage.command.status, outage.agent.status].contains(status))
        run.service = service
        return run
    }

    /// Adds what the runs of a timer have recorded.
    package mutating func add(_ record: RunRecord) {
        outageStarts.merge(record.outageStarts, uniquingKeysWith: min)
        if let failure = record.failure { failedRuns.append(failure) }
    }
}
