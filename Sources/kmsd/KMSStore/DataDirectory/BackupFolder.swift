// SPDX-License-Identifier: Apache-2.0
internal import Glibc
package import KMSModel
internal import KMSSupport

/// The folder of the backups that kmsd names itself.
package struct BackupFolder: Sendable {
    package let path: String
    private let directory: DataDirectory

    init(of directory: DataDirectory) {
        self.directory = directory
        path = directory.sibling("backup")
    }

    package func make() throws(StartError) { try directory.makeSibling(path) }

    package func file(at time: Timestamp) -> String { "\(path)/kmsd-\(time)" }

    /// The backups in a folder, with the names that this release and the earlier ones give them.
    package static func files(in folder: String) throws(StartError) -> [String] {
        let weekdays: [Substring] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"]
        do throws(GivenFile.Failure) {
            return try GivenFile.names(inFolder: folder)
                .filter { $0.hasPrefix("kmsd-") && (time(inName: $0) != nil || weekdays.contains($0.dropFirst(5))) }
                .map { "\(folder)/\($0)" }
        } catch {
            guard error.code == ENOENT else { throw StartError(cannot: "list \(folder)", error.code) }
            return []
        }
    }

    /// When a backup began.
    package static func time(inName path: String) -> Timestamp? {
        path.split(separator: "/").last.flatMap { Timestamp(String($0.dropFirst(5))) }
    }
}
