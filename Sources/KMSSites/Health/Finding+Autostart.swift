// SPDX-License-Identifier: Apache-2.0
import KMSFleet

extension Finding {
    /// The finding for a service that runs now, but would not after a reboot.
    package static func autostart(of service: String, _ level: Level) -> [Finding] {
        guard Timers.hasSystemd,
            let state = try? Timers.systemctl("show", "--property=ActiveState,UnitFileState", service + ".service"),
            Set(state.split(separator: "\n")) == ["ActiveState=active", "UnitFileState=disabled"]
        else { return [] }
        return [
            Finding(
                .restart, level, "a reboot would not start \(service)", remedy: "Run `systemctl enable \(service)`.")
        ]
    }
}
