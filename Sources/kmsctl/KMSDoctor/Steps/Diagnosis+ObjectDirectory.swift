// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSBackend
import KMSClient
import KMSFleet

extension Diagnosis {
    mutating func objectDirectory(of slot: Configuration.Slot, _ backend: any Backend) {
        guard let folder = slot.objectDirectory, let context = try? ToolContext.get(),
            let overlay = ObjectOverlay(backend, of: slot, context: context, keys: SlotKeys(backend, of: slot))
        else { return }
        for file in overlay.damagedFiles {
            warn(
                .list, slot: slot.label, subject: file,
                "\(file) is unreadable, so programs miss an ID or a certificate", remedy: "Restore it from a backup.")
        }
        var status = stat()
        guard stat(folder, &status) == 0, status.st_mode & S_IWOTH != 0 else { return }
        warn(
            .list, slot: slot.label, subject: folder, "every user can change the labels and certificates in \(folder)",
            remedy: "Run chmod o-w on it.")
    }
}
