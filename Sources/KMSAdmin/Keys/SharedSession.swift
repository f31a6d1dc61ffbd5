// SPDX-License-Identifier: Apache-2.0
import KMSSupport

/// One login for many steps.
package final class SharedSession {
    private let connect: Connect
    private var current: (kms: any KeyManager, expiry: Deadline)?

    package init(_ connect: @escaping Connect) { self.connect = connect }

    deinit { current?.kms.close() }

    /// Logs in again after a long pause, such as a prompt or a DNS challenge, because idle sessions expire.
    package func get() throws -> any KeyManager {
        if current?.expiry.isOver == true { current.take()?.kms.close() }
        let kms = try current?.kms ?? connect()
        kms.isShared = true
        current = (kms, Deadline(milliseconds: 120_000))
        return kms
    }
}
