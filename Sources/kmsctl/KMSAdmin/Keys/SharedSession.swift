// SPDX-License-Identifier: Apache-2.0

/// One connection for many steps, which is opened by the first of them.
package final class SharedSession {
    private let connect: Connect
    private var kms: (any KeyManager)?

    package init(_ connect: @escaping Connect) { self.connect = connect }

    deinit { kms?.close() }

    package func get() throws -> any KeyManager {
        if let kms { return kms }
        let new = try connect()
        new.isShared = true
        kms = new
        return new
    }
}
