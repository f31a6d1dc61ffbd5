// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import KMSStore
internal import Logging

/// Renews the certificate of the data directory's CA when it is due. The CA also attests keys, so this does not depend on
/// `tls.certificate`.
struct AuthorityRenewal {
    let core: KMSCore
    let logger: Logger

    func run() async {
        do {
            guard let row = try await core.pool.read({ db in try TLSIdentityStore.find(.authority, in: db) }),
                case let identity = try ServerIdentity(opening: row, .authority, by: core.engine),
                let renewed = try CertificateAuthority(identity).renewedIfDue()
            else { return }
            try await core.change { [engine = core.engine] db in ((), try renewed.store(by: engine, in: db)) }
            logger.warning(
                "renewed the CA certificate; adopted servers and renewers install it, and other clients need the new file",
                metadata: ["file": "\(core.directory.authorityFile)", "old_expiry": "\(identity.end)"])
            await AuthorityFile(directory: core.directory, core: core, logger: logger).lookAfter(isNeeded: true)
        } catch {
            logger.warning("cannot renew the CA certificate; kmsd retries daily", metadata: ["reason": "\(error)"])
        }
    }
}
