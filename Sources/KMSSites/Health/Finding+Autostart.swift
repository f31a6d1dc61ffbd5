// SPDX-License-Identifier: Apache-2.0
import KMSFleet

extension Finding {
    /// The finding for a service that runs now, but would not after a reboot.
    package static func autostart(of service: String, _ level: Level) -> [Finding] {
        // `show` would give the state of the last daemon-reload.
        guard Timers.hasSystemd, (try? Timers.systemctl("is-active", service)) != nil,
            let files = try? Timers.systemctl("list-unit-files", "--state=disabled", service + ".service"),
            files.contains(service)
        else { return [] }
        return [
            Finding(
                .restart, level, "a reboot would not start \(service)", remedy: "Run `systemctl enable \(service)`.")
        ]
    }
}
