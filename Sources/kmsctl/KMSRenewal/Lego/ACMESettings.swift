// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains

/// How lego runs for one site: CA, account, challenge and environment.
package struct ACMESettings {
    package var options: LegoOptions
    package var stateDirectory: String
    /// The accounts that may have ordered earlier certificates.
    var formerAccounts: [String] = []
    /// The port at which other machines answer its challenges.
    var challengePort: UInt16?
    /// Nil if lego runs as this process's user.
    package var user: LegoUser?
    /// Whether lego's messages appear only after a failure.
    package var isQuiet: Bool = true
    /// Is called again and again while lego runs, so that other orders can run meanwhile.
    package var whileWaiting: (_ isSlow: Bool) -> Void = { _ in }
    /// The file for the variables of a DNS provider, if those of the shell are ignored.
    private(set) var variablesFile: String?
    private var configuredVariables: [String: String] = [:]

    /// With the options of a command line or of a renewal unit.
    package init(options: LegoOptions, stateDirectory: String) {
        self.options = options
        self.stateDirectory = stateDirectory
    }

    /// With what an adoption or a renewer's setup has saved.
    ///
    /// - Parameters:
    ///   - words: the challenge, and the operator's options.
    ///   - variables: the saved ones, and those of the unit's files.
    ///   - inherited: the variables of the process that runs the renewal.
    package init(
        server: String, email: String, words: [String], variables: [String: String], inherited: [String: String],
        unit: SiteVariables.Unit, stateDirectory: String
    ) throws {
        options = try LegoOptions(
            ["--server", server, "--email", email, "--accept-tos"] + words,
            variables: Self.environment(variables, inherited: inherited))
        self.stateDirectory = stateDirectory
        variablesFile = unit.sharedFile
        configuredVariables = variables
    }

    /// A DNS provider's variable from a shell would be missing under the timer, so it is not inherited.
    package static func environment(_ configured: [String: String], inherited: [String: String]) -> [String: String] {
        inherited.filter { ChildEnvironment.isBasic($0.key) || isSaved(variable: $0.key) }
            .merging(configured) { _, own in own }
    }

    /// The timer lacks the shell's trust settings and proxy.
    private static func isSaved(variable name: String) -> Bool {
        name.hasPrefix("LEGO_CA_") || ChildEnvironment.isProxySetting(name)
    }

    /// This process's trust settings and proxy, with absolute paths.
    package static func variablesToSave() -> [String: String] {
        var variables = ProcessInfo.processInfo.environment.filter { isSaved(variable: $0.key) }
        variables["LEGO_CA_CERTIFICATES"] = variables["LEGO_CA_CERTIFICATES"]?.split(separator: ":").map {
            Target.absolute(String($0))
        }.joined(separator: ":")
        return variables
    }

    /// Adds what the site asks of its CA, unless the operator's options say otherwise.
    package mutating func request(_ preferences: OrderPreferences) {
        options.setDefault("preferred-chain", preferences.preferredChain)
        options.setDefault("profile", preferences.profile)
        options.preferredProfile = preferences.preferredProfile
    }

    /// Everything that is configured and can make an order fail. It is the same in a shell and under the timer.
    package var identity: [String] {
        let variables = options.environment.variables.filter { configuredVariables[$0.key] != nil }
        return options.words + variables.map { "\($0.key)=\($0.value)" }.sorted()
            + [
                options.importedAccount, options.preferredProfile, user.map { _ in "\(LegoUser.name) false" },
                challengePort?.description,
            ].map {
                $0 ?? ""
            }
    }

    package var lego: Lego { Lego(self) }
}
