// SPDX-License-Identifier: Apache-2.0
import KMSSupport

extension String {
    /// This path without symbolic links. The file itself need not exist.
    package var realPath: String {
        if let resolved = Path.resolved(self) { return resolved }
        let target = Path.target(of: self)
        guard let directory = Path.resolved(Path.parent(of: target)), directory != "/" else { return self }
        return "\(directory)/\(target.fileName)"
    }

    /// The last component of this path.
    package var fileName: String { String(split(separator: "/").last ?? "") }
}
