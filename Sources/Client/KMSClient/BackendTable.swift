package import KMSBackend
package import KMSTransport

/// The kinds of KMS. A new one is a folder and a line here.
package enum BackendTable {
    private static var kinds: [any BackendKind.Type] {
        [
            Fortanix.self, OpenBao.self, AWS.self, Azure.self, Google.self,
        ]
    }

    /// Names that `backend = "…"` of a slot may have.
    package static var names: [String] { kinds.map { $0.name } }

    static var settings: [ConfigurationKey<Configuration.Slot>] {
        kinds.flatMap { kind in kind.settings.map { $0.of(kind.name) } }
    }

    /// - Returns: the default, where there is none of that name.
    static func kind(_ name: String) -> any BackendKind.Type { kinds.first { $0.name == name } ?? Fortanix.self }

    package static func make(_ slot: Configuration.Slot, transport: any HTTPTransport) -> any Backend {
        kind(slot.backend).make(slot, transport: transport)
    }
}
