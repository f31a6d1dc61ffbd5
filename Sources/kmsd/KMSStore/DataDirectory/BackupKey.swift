// SPDX-License-Identifier: Apache-2.0
package import GRDB
internal import Glibc
package import KMSSupport
internal import OpenSSLCrypto

/// The key that authenticates backups. The data directory has a copy, because a backup runs without the master key.
package struct BackupKey: Sendable {
    package let secret: Secret

    static func path(in directory: DataDirectory) -> String { directory.path + "/backup.mac" }

    package init(_ masterKey: MasterKey) throws { secret = try masterKey.backupKey(in: ProcessContext.get()) }

    /// Reads the copy. Returns nil if an earlier release wrote the database last.
    package init?(in directory: DataDirectory, of db: Database) throws {
        guard let wanted = try SettingStore.value(.backupKeyID, in: db) else { return nil }
        secret = Self.copy(in: directory) ?? Secret("")
        // A backup with another key could not be restored.
        guard try id() == wanted else {
            throw StartError(
                "\(Self.path(in: directory)) is missing or damaged; restart kmsd, which writes it again", .data)
        }
    }

    private static func copy(in directory: DataDirectory) -> Secret? {
        try? SecretFile.content(path(in: directory), what: "backup key")
    }

    func id() throws -> [UInt8] {
        guard !secret.isEmpty else { return [] }
        return try KeyDerivation.hkdf(secret, info: "kms-pkcs11 kmsd backup id 1", in: ProcessContext.get()).withBytes {
            Array($0)
        }
    }

    /// A full disk must not stop the server. The next backup reports a missing copy.
    package func save(in directory: DataDirectory) {
        guard Self.copy(in: directory)?.equals(secret) != true else { return }
        unlink(Self.path(in: directory))
        try? directory.write(secret, to: Self.path(in: directory), mode: 0o600)
    }
}
