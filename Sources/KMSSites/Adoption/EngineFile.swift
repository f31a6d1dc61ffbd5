// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSNginx
import KMSSupport
import OpenSSLCrypto

/// A file in `modules-enabled` that lets NGINX read key references without the NGINX module.
///
/// That module fits one version of NGINX, so an upgrade can remove it. The engine fits all.
struct EngineFile {
    let path: String

    private static var content: [UInt8] {
        Array(
            """
            # Added by `kmsctl nginx adopt`. It keeps the sites up if an upgrade removes the NGINX module.
            # Delete this file before you add another ssl_engine, or move to an OpenSSL without engines.
            ssl_engine kms;

            """.utf8)
    }

    /// Nil unless nginx.conf includes that directory. A `load_module` line elsewhere outlives its module, and stops NGINX.
    private init?(_ nginx: LocalNginx) {
        let includes = nginx.configuration.directives.filter { $0.name == "include" }
        guard let include = includes.first(where: { $0.value.hasSuffix("modules-enabled/*.conf") }) else { return nil }
        path = Path.parent(of: nginx.configuration.resolve(include.value)) + "/90-kms-engine.conf"
    }

    /// The file, if NGINX lacks it and could use it.
    static func missing(in nginx: LocalNginx) -> EngineFile? {
        guard let program = nginx.program, program.supportsEngines, !program.hasStaticModule,
            nginx.configuration.values(of: "ssl_engine").isEmpty,
            let file = EngineFile(nginx), !Path.isTaken(file.path), Path.isTaken(Path.parent(of: file.path)),
            let engines = OpenSSLConfiguration.enginesFolder, OwnProvider.isOwn(engines + "/kms.so"),
            !hasConfiguredProvider, program.loads(engine: "kms")
        else { return nil }
        return file
    }

    /// Our provider then needs no engine, and pkcs11-provider would compete with it for the references.
    private static var hasConfiguredProvider: Bool {
        let configuration = OpenSSLConfiguration.defaultPath.flatMap { try? OpenSSLConfiguration(path: $0) }
        let hasOther = configuration?.loaded("providers").contains { $0.name.contains("pkcs11") } == true
        return hasOther || OwnProvider.configured != nil
    }

    /// The file, if it is as kmsctl wrote it.
    static func installed(in nginx: LocalNginx) -> EngineFile? {
        guard let file = EngineFile(nginx), (try? GivenFile(path: file.path).bytes) == content else { return nil }
        return file
    }

    var note: String { "\(path) is written, so that NGINX also starts without the NGINX module." }

    func write(in transaction: Transaction) throws { try transaction.write(Self.content, to: path) }
}
