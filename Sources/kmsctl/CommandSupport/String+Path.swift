// SPDX-License-Identifier: Apache-2.0
import KMSSupport

extension String {
    /// This path without symbolic links. Neither the file nor its directory need exist.
    package var realPath: String {
        if let resolved = Path.resolved(self) { return resolved }
        let target = Path.target(of: self)
        let parent = Path.parent(of: target)
        let grandparent = Path.resolved(parent) == nil ? Path.resolved(Path.parent(of: parent)) : nil
        let missingDirectory = grandparent.flatMap { $0 == "/" ? nil : "\($0)/\(parent.fileName)" }
        guard let directory = missingDirectory ?? Path.resolved(parent), directory != "/" else { return self }
        return "\(directory)/\(target.fileName)"
    }

    /// The last component of this path.
    package var fileName: String { String(split(separator: "/").last ?? "") }
}

extension String {
    /// This absolute path, and the directories above it.
    package var ancestry: [String] {
        Array(sequence(first: self) { $0 == "/" || $0 == "." ? nil : Path.parent(of: $0) })
    }
}
