import CommandSupport
import FoundationEssentials
import KMSClient
import KMSSupport
import KMSTransport

/// The KMS of a command: its slot, endpoints, trust and credential. `TargetResolver` or a server file supplies it.
package struct Target {
    package enum Credential {
        case user(UserSession)
        /// An API key or token. It is empty if a client certificate or the machine's role identifies the app.
        case app(Secret)
        /// The error of a command that needs a credential.
        case missing(CommandFailure)

        /// The credential for a backend, which knows no users.
        package func appSecret() throws(CommandFailure) -> Secret {
            switch self {
            case .app(let secret): return secret
            case .missing(let failure): throw failure
            case .user: throw CommandFailure.notLoggedIn("this command cannot act as a user")
            }
        }
    }

    /// Every connection setting, in the form that the module uses.
    package private(set) var slot: Configuration.Slot
    /// The first of the slot's endpoints.
    package let endpoint: EndpointURL
    package var credential: Credential
    /// The absolute path of a CA file that replaces the configured CAs.
    package let caFile: String?
    /// The endpoint that the configuration lists first; nil if the user chose one.
    package let primaryEndpoint: String?
    /// The slots in which a PKCS#11 program finds this KMS. There is at least one.
    let tokens: [Configuration.Slot]
    package let configuredSlotCount: Int
    /// Whether the slot comes from an administrator's variables, and not from the module's configuration.
    package var isAdministrator: Bool = false
    /// Whether nothing names the slot's group, so that the KMS must be asked for it.
    var needsGroup: Bool = false

    /// This target for the keys of one group. It is unchanged if the credential decides which keys it sees.
    package func inGroup(_ name: String) throws -> Target {
        var target: Target = self
        target.slot = try slot.inGroup(name)
        target.needsGroup = false
        return target
    }

    /// The same KMS with the settings and the credential of another program.
    package func with(_ slot: Configuration.Slot) -> Target {
        var target = self
        target.slot = slot
        target.credential = .app(slot.credential ?? Secret(""))
        return target
    }

    /// This target at only one of its slot's endpoints.
    package func at(_ node: String) -> Target {
        var target = self
        target.slot.endpoints = [node]
        return target
    }

    /// Whether only this machine reaches the address.
    package static func isLoopback(_ address: String) -> Bool {
        let host: String? = try? EndpointURL(address, allowsLoopbackHTTP: true).host
        return ["localhost", "127.0.0.1", "::1", "[::1]"].contains(host)
    }

    /// A command stays with one node, because a session may exist only there.
    package func transport() throws -> CurlTransport {
        var slot = slot
        slot.endpointChoice = .lastGood
        do {
            return try Connection(slot).transport
        } catch {
            throw failure(error)
        }
    }

    /// The KMS's clock in seconds since 1970, if it reports it.
    package func serverTime() -> Int64? {
        var request = slot.healthRequest
        request.isProbe = true
        return (try? transport().perform(request, deadline: Deadline(milliseconds: 10_000)).serverTime).map(Int64.init)
    }

    /// No answer: which step failed, and what usually helps.
    package func failure(_ error: TransportError) -> CommandFailure {
        var remedy = Remedy.of(error, at: endpoint, place: .commandLine, slot)
        if let caFile, error.tlsFailure == .unknownCA {
            remedy =
                "The server's certificate is not from the CA in \(caFile). Check that the KMS is running, and that no"
                + " other server has its port. Otherwise, give --ca-file the KMS's own CA certificate."
        }
        return CommandFailure(.unreachable, "cannot reach the KMS: \(error.message)", remedy: remedy)
    }

    package static func absolute(_ path: String) -> String {
        path.hasPrefix("/") ? path : FileManager.default.currentDirectoryPath + "/" + path
    }
}

extension Configuration.Slot {
    /// Whether the slot's KMS is a Fortanix DSM or a kmsd.
    package var hasFortanixAPI: Bool { backend == Configuration.Slot().backend }

    func inGroup(_ name: String) throws(CommandFailure) -> Configuration.Slot {
        var slot: Configuration.Slot = self
        do { try slot.select(group: name) } catch { throw CommandFailure(.input, error.description) }
        return slot
    }
}
