import CommandSupport
import KMSSupport

/// Where NGINX takes keys and certificates from.
package protocol EntryStore: AnyObject {
    /// For people.
    var name: String { get }

    /// Before a pass over the hosts. All functions throw `CommandFailure`.
    func open() throws

    /// PEM of key and certificates; nil: there is no entry.
    func held(_ host: String) throws -> Secret?

    func put(_ entry: TLSEntry) throws

    /// Restarts the timeout of an entry, if the store has timeouts.
    func refresh(_ host: String) throws

    func remove(_ host: String) throws

    /// After a pass: what was put and removed is in force now, all of it or nothing.
    func commit() throws
}
