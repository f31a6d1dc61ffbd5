// SPDX-License-Identifier: Apache-2.0
import KMSClient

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

extension SharedSession {
    /// A session with the credential that the module uses for a slot.
    package convenience init(slot: String?, _ options: ConnectionOptions) {
        var options = options
        // Without --slot, the first slot's variables apply, as in the module.
        if (try? options.target(for: .module).slot.label) != slot { options.slot = slot }
        self.init { [options] in try options.connect(for: .module) }
    }
}
