// SPDX-License-Identifier: Apache-2.0
extension Target {
    /// The client for commands that work with every backend.
    package func connect(_ options: ConnectionOptions) throws -> any KeyManager {
        slot.hasFortanixAPI ? try AdminClient.connect(to: self, options) : try OtherKMS(self, options)
    }
}

extension ConnectionOptions {
    package func connect(for purpose: TargetResolver.Purpose) throws -> any KeyManager {
        try target(for: purpose).connect(self)
    }

    package func withKeyManager<Result>(_ body: (any KeyManager) throws -> Result) throws -> Result {
        try connect(for: .keys).closing(body)
    }
}
