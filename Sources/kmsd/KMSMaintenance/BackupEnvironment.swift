// SPDX-License-Identifier: Apache-2.0
package import KMSModel
package import KMSStore

/// What backups, their tests and restores ask of the program and its machine.
package struct BackupEnvironment: Sendable {
    /// Returns what is wrong with a directory's `retention.conf`.
    package var retentionProblem: @Sendable (DataDirectory) -> String?
    /// Whether the first file would survive the loss of the second one's disk.
    package var survives: @Sendable (String, String) -> Bool = { Mount.file($0, survives: $1) }
    package var now: @Sendable () -> Timestamp = { .now }

    package init(retentionProblem: @escaping @Sendable (DataDirectory) -> String? = { _ in nil }) {
        self.retentionProblem = retentionProblem
    }
}
