// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSBackend
import KMSClient
import KMSFleet

/// The module's settings, which have changed since a server's start. A reload does not read them.
package struct ChangedSettings {
    private let file: String
    /// Whether the server may have a credential that was replaced, and that can end at any time.
    private let mayHaveNewCredential: Bool

    package init(file: String, mayHaveNewCredential: Bool) {
        self.file = file
        self.mayHaveNewCredential = mayHaveNewCredential
    }

    /// - Parameter restart: the command that restarts the server, if that is known.
    package func difference(of server: String, restart: String?) -> SiteStatus.Difference {
        let cause = "the running \(server) does not use the current settings of \(file)"
        let command = restart.map { " with `\($0)`" } ?? ""
        let remedy = "Restart \(server)\(command). A reload rereads credential files, but not the settings."
        guard mayHaveNewCredential else { return (.settingsNotLoaded, CommandFailure(.input, cause, remedy: remedy)) }
        return (
            .credentialNotLoaded,
            CommandFailure(.input, cause + ", so it may hold a credential that is about to end", remedy: remedy)
        )
    }
}

extension Configuration.Slot {
    /// The file from which a reload reads the credential again.
    package var credentialFile: String? {
        apiKeyReference.flatMap { $0.hasPrefix("file:") ? String($0.dropFirst("file:".count)) : nil }
    }

    /// The report with the remedy that fits these settings, if it is that of a replaced API key.
    package func withOwnRemedy(_ login: LoginReport?) -> LoginReport? {
        guard hasFortanixAPI, var login, login.expiry != nil else { return login }
        login.warning?.remedy = newKeyRemedy
        return login
    }

    private var newKeyRemedy: String {
        guard let credentialFile else {
            return
                "Put the new API key in the place of this one, in the module's settings or the program's variables. With services, run `kmsctl nginx sync`. Then restart NGINX and each other program, because a reload keeps the old key."
        }
        return
            "Write the new API key to \(credentialFile). Then reload NGINX, and with services run `kmsctl nginx sync`."
    }
}

extension Configuration {
    /// Whether a slot's credential is in the settings themselves, or in a variable.
    package var hasFixedCredential: Bool { slots.contains { $0.apiKey != nil && $0.credentialFile == nil } }
}
