// SPDX-License-Identifier: Apache-2.0
import KMSClient

extension Target {
    /// The client for commands that work with every backend.
    package func connect(_ options: ConnectionOptions) throws -> any KeyManager {
        slot.hasFortanixAPI ? try AdminClient.connect(to: self, options) : try OtherKMS(self, options)
    }
}

extension ConnectionOptions {
    package func connect(for need: Need) throws -> any KeyManager {
        try target(for: need).connect(self)
    }

    /// These options for one of the module's slots. Without --slot, the first slot's variables apply, as in the module.
    package func asModule(slot: String?) -> ConnectionOptions {
        var options = self
        if (try? target(for: .module).slot.label) != slot { options.slot = slot }
        return options
    }

    package func withKeyManager<Result>(_ effect: Need.Effect, _ body: (any KeyManager) throws -> Result) throws
        -> Result
    {
        try connect(for: .keys(effect)).closing(body)
    }
}

extension SharedSession {
    /// A session with the credential that the module uses for a slot.
    package convenience init(slot: String?, _ options: ConnectionOptions) {
        let own = options.asModule(slot: slot)
        self.init { try own.connect(for: .module) }
    }
}
