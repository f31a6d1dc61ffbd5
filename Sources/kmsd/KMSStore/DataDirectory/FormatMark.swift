// SPDX-License-Identifier: Apache-2.0
package import GRDB
internal import Glibc
internal import KMSSupport

/// A file beside the master key that says that the rows have their MACs.
///
/// Without it, whoever can edit the database could put an earlier release's rows back, and have the upgrade trust the edit.
package struct FormatMark {
    private let path: String
    private let directory: DataDirectory

    /// Nil for a key without a file, or with one in the data directory.
    package init?(of key: FoundMasterKey, _ directory: DataDirectory) {
        guard case .file(let file, _) = key.place else { return nil }
        let target = Path.target(of: file)
        guard FileIdentity(of: Path.parent(of: target)) != FileIdentity(of: directory.path) else { return nil }
        (path, self.directory) = (Self.path(forKey: target), directory)
    }

    static func path(forKey file: String) -> String { file + ".format-7" }

    /// The key's folder may be read-only, as that of a systemd credential is.
    func set() { try? directory.write(Secret(""), to: path, mode: 0o600) }

    package func refuseOlder(_ db: Database, _ key: FoundMasterKey) throws {
        guard Path.isTaken(path), try StoreKeys.check(DataStore.engine(directory, key, in: db), in: db) != .whole else {
            return
        }
        throw StartError(
            "the database has an earlier format than this master key has opened before, so it may have been edited; "
                + "run kmsd restore --replace. If you have put that data there yourself, delete \(path)", .data)
    }
}
