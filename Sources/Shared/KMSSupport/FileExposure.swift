// SPDX-License-Identifier: Apache-2.0
internal import Glibc
internal import Synchronization

/// Remembers the variable for NGINX's workers, which lose the environment.
private let isAllowed: Atomic<Bool> = Atomic(false)

/// Decides whether a secret's file is open to other users.
package enum FileExposure {
    /// A container has no other users, and its runtime mounts secrets with mode 0644 or 0444. The images set the variable.
    package static func isWorldReadable(mode: UInt32) -> Bool {
        if let value = getenv("KMS_PKCS11_ALLOW_WORLD_READABLE"), strcmp(value, "true") == 0 {
            isAllowed.store(true, ordering: .relaxed)
        }
        return mode & 0o004 != 0 && !isAllowed.load(ordering: .relaxed)
    }
}
