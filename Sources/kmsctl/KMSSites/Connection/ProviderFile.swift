// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSNginx
import KMSSupport

/// The file in `modules-enabled` that loads the provider. Unlike a line in nginx.conf, it changes no file of a package.
struct ProviderFile {
    let path: String

    private static var header: String {
        "# Added by `kmsctl nginx adopt`. It lets every version of NGINX read key references.\n"
    }

    /// What version 0.3.0 wrote. The file has kept its name.
    private static var releasedContent: String {
        """
        # Added by `kmsctl nginx adopt`. It keeps the sites up if an upgrade removes the NGINX module.
        # Delete this file before you add another ssl_engine, or move to an OpenSSL without engines.
        ssl_engine kms;

        """
    }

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

    /// The file, if it is as kmsctl wrote it.
    static func installed(in nginx: LocalNginx) -> ProviderFile? {
        guard let file = ProviderFile(nginx), let bytes = nginx.configuration.contents[file.path] else { return nil }
        let own = nginx.configuration.kmsProviders.map(content) + [releasedContent]
        return own.contains(String(decoding: bytes, as: UTF8.self)) ? file : nil
    }

    private static func content(loading provider: String) -> String {
        header + LoaderSetup.line(loading: provider) + "\n"
    }

    func write(loading provider: String, in transaction: Transaction) throws {
        try transaction.write(Array(Self.content(loading: provider).utf8), to: path)
    }
}
