// SPDX-License-Identifier: Apache-2.0
internal import Synchronization

/// What the program that has loaded the module permits.
package enum HostThreads {
    private static let permission: Atomic<Bool> = Atomic(true)

    /// Whether the module may start threads of its own. Without them, it does their work on the caller's.
    package static var areAllowed: Bool {
        get { permission.load(ordering: .relaxed) }
        set { permission.store(newValue, ordering: .relaxed) }
    }
}
