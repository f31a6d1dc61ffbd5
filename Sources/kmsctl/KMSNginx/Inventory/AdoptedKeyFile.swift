// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSServing
import KMSSupport

/// An original key file that is still on disk, under its name or where an interrupted deletion has moved it.
package struct AdoptedKeyFile {
    /// The path that NGINX used, which may be a symbolic link.
    package let source: String
    /// The path of the file itself.
    package let target: String
    private let digest: String

    package init?(_ edit: SiteList.Edit) {
        guard let digest = edit.digest else { return nil }
        self.digest = digest
        source = edit.source
        let aside: String = FileTransaction.aside(source)
        let isMovedLink: Bool = !Path.isTaken(source) && Path.link(at: aside) != nil
        target = (isMovedLink ? aside : source).realPath
        guard Self.isRegular(target) || !leftovers.isEmpty else { return nil }
    }

    /// What a deletion removes. The link is last, because it leads the next run to the file.
    package var paths: [String] {
        let hasFile: Bool = Self.isRegular(target) || !Path.isTaken(target)
        let isLink: Bool = Path.link(at: source) != nil || Path.link(at: FileTransaction.aside(source)) != nil
        return (hasFile ? [target] : []) + (isLink ? [source] : [])
    }

    /// What an interrupted deletion has moved aside.
    package var leftovers: [String] { paths.map(Transaction.aside).filter(Path.isTaken) }

    /// Where the content is now; nil if an interrupted deletion has left only the link.
    package var location: String? { [target, FileTransaction.aside(target)].first(where: Self.isRegular) }

    /// The files that still have a key. The operator may have replaced one by a reference.
    package var keyPaths: [String] {
        ([location].compactMap(\.self) + leftovers).unique.filter(KeyFileKind.isIrreplaceable)
    }

    /// Whether the content differs from the adopted one, or the link leads elsewhere by now.
    package func hasChanged() throws -> Bool {
        if Path.isTaken(source), source.realPath != target { return true }
        return try location.map { try SiteList.Edit.digest(ofKeyFile: $0) != digest } ?? false
    }

    private static func isRegular(_ path: String) -> Bool {
        var status: stat = stat()
        return lstat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
    }
}
