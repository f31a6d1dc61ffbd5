// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSServing
import KMSSupport

/// The file in `modules-enabled` that loads the provider. Unlike a line in nginx.conf, it changes no file of a package.
package struct ProviderFile {
    package let path: String

    private static var marker: String { "# Added by `kmsctl nginx adopt`." }

    /// Nil unless nginx.conf includes that directory.
    private init?(_ nginx: LocalNginx) {
        guard let include = nginx.configuration.directives.first(where: Self.isInclude) else { return nil }
        path = Path.parent(of: nginx.configuration.resolve(include.value)) + "/90-kms-engine.conf"
    }

    private static func isInclude(_ directive: NginxDirective) -> Bool {
        directive.name == "include" && directive.value.hasSuffix("modules-enabled/*.conf")
    }

    /// The file, if it does not exist yet, and NGINX would accept it.
    static func available(in nginx: LocalNginx) -> ProviderFile? {
        guard let file = ProviderFile(nginx), !Path.isTaken(file.path) else { return nil }
        let folder = Path.parent(of: file.path)
        guard Path.isTaken(folder) else { return nil }
        // NGINX rejects `load_module` after its first block.
        let late = nginx.configuration.directives.drop { !["events", "http", "mail", "stream"].contains($0.name) }
        if late.contains(where: isInclude) { return nil }
        if let block = late.first, Path.parent(of: block.file) == folder { return nil }
        return file
    }

    /// The file, if kmsctl has written it, and nobody has added to it.
    package static func installed(in nginx: LocalNginx) -> ProviderFile? {
        guard let file = ProviderFile(nginx), let bytes = nginx.configuration.contents[file.path] else { return nil }
        return bytes.starts(with: marker.utf8) && NginxDirective.all(in: bytes, of: file.path).count == 1 ? file : nil
    }

    package func write(loading provider: String, in transaction: Transaction) throws {
        let text =
            "\(Self.marker) It lets every version of NGINX read key references.\n\(LoaderSetup.line(loading: provider))\n"
        try transaction.write(Array(text.utf8), to: path)
    }
}
