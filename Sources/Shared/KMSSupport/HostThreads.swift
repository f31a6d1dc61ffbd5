// SPDX-License-Identifier: Apache-2.0

/// What the program that has loaded the module permits.
package enum HostThreads {
    private static let permission: Locked<Bool> = Locked(true)

    /// Whether the module may start threads of its own. Without them, it does their work on the caller's.
    package static var areAllowed: Bool {
        get { permission.withLock { $0 } }
        set { permission.withLock { $0 = newValue } }
    }
}
