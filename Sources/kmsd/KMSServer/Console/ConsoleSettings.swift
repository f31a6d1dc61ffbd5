/// `[console]` of the settings.
package struct ConsoleSettings: Sendable {
    package var isEnabled = true
    /// Addresses of its own; empty: those of the API.
    package var listen: [ListenAddress] = []
    /// Without a request, after which a session ends.
    package var idleSeconds = 900

    /// How long a session lasts at the most.
    package static var sessionSeconds: Int { 43_200 }

    package init() {}
}
