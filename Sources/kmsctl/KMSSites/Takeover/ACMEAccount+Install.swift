// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSRenewal
import KMSServing
import KMSSupport
import OpenSSLCrypto

extension ACMEAccount {
    /// Saves the key in the state directory. A renewal uses it if `inherited.account` is this `id`.
    func install(for renewal: SiteRenewal, in transaction: FileTransaction) throws {
        let file = LegoAccounts(state: renewal.stateDirectory).importedKey(id)
        var missing = [Path.parent(of: file)]
        while let last = missing.last, !Path.isTaken(last) { missing.append(Path.parent(of: last)) }
        for folder in missing.dropLast().reversed() { transaction.onFailure { rmdir(folder) } }
        try PrivateFile.makeFolder(of: file)
        var bytes = try key.pem().withBytes { Array($0) }
        defer { bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        try transaction.write(bytes, to: file, mode: 0o600)
    }
}
