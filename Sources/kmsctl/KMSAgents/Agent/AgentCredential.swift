import CProcess
import Glibc
import KMSAdmin
import KMSClient
import KMSSupport

/// As whom an agent acts: the API key of a file, of FORTANIX_API_KEY or of the terminal, or the user who logged in.
/// Other kinds of KMS take the credential of a file or of the configuration.
package struct AgentCredential {
    /// From the command line of the vendor's spelling, or typed.
    private var key: Secret?

    package init(key: Secret? = nil) { self.key = key }

    /// Files and variables are read again each time, so that a replaced API key is used.
    package mutating func connect(_ options: ConnectionOptions) throws -> any KeyManager {
        let target = try options.target(for: key.map { .apiKey($0) } ?? .keys(.read))
        guard case .missing = target.credential, target.slot.hasFortanixAPI, isatty(STDIN_FILENO) == 1,
            let typed = Terminal.askSecret("API key: "), !typed.isEmpty
        else { return try target.connect(options) }
        let typedKey = try APIKey.argument(typed, for: target.slot.endpoints)
        let client = try options.target(for: .apiKey(typedKey)).connect(options)
        key = typedKey
        return client
    }

    /// What `ps` shows of this process no longer has the key.
    package static func hideFromProcessList(_ text: String) {
        for index in 1..<max(1, program_argument_count()) {
            let argument = program_argument(index)
            guard strcmp(argument, text) == 0 else { continue }
            memset(argument, CInt(UInt8(ascii: "x")), strlen(argument))
        }
    }
}
