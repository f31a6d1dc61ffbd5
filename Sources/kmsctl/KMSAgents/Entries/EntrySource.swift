import CommandSupport
import KMSAdmin
import KMSChains
import KMSSupport

/// Where an agent's keys and certificates come from.
package protocol EntrySource: AnyObject {
    /// Asked before each pass. All functions throw `CommandFailure`.
    func hosts() throws -> [String]

    /// Looks, without changing anything. A failure that is a withdrawal means that the entry has to go.
    ///
    /// - Parameter held: what is in use.
    func plan(_ host: String, held: HeldEntry?, _ client: any KeyManager) throws -> EntryPlan

    /// What was last planned for the host is in use: it was loaded, or was there already.
    func confirm(_ host: String)

    /// Seconds until --watch should look again because of this certificate; nil: at the next interval.
    func due(_ certificate: ServerCertificate) -> Int?
}

package enum EntryPlan {
    case keep
    /// Makes or fetches the entry.
    case replace(make: () throws -> TLSEntry)
}

extension CommandFailure {
    /// Whether the KMS does not provide an object, or not for use.
    var isAbsence: Bool {
        switch cause {
        case .unseen, .ended, .withdrawn: true
        default: false
        }
    }
}
