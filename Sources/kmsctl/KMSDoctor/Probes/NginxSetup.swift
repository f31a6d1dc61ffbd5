// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSNginx

/// An NGINX configuration, the installed program, and the keys that they load.
struct NginxSetup {
    typealias Key = (value: String, kind: NginxKey)

    let path: String
    let configuration: NginxConfiguration
    /// Whether the user specified the file.
    let isRequested: Bool
    /// Whether problems are errors. They are warnings if doctor may be testing the settings of another program.
    let isStrict: Bool
    let program: NginxProgram?
    let hasModule: Bool
    let loaders: NginxKey.Loaders
    /// The keys of servers and of upstream connections, each once.
    let keys: [Key]

    init(path: String?, options: ConnectionOptions) throws(NginxConfiguration.Failure) {
        self.path = path ?? Self.defaultPath
        let nginx = try NginxConfiguration(path: self.path)
        guard !nginx.directives.isEmpty else { throw .init(path: self.path, reason: "it has no NGINX directive") }
        isRequested = path != nil
        isStrict = path != nil || Self.usesModuleSettings(options)
        let values = nginx.keys
        let program = values.isEmpty && nginx.values(of: "ssl_engine").isEmpty ? nil : NginxProgram()
        self.program = program
        hasModule = nginx.hasKMSModule(in: program)
        let loaders = NginxKey.Loaders(nginx, hasModule: hasModule)
        keys = values.compactMap { value in NginxKey(value, in: nginx, loaders: loaders).map { (value, $0) } }
        (configuration, self.loaders) = (nginx, loaders)
    }

    static var defaultPath: String { NginxProgram()?.configurationPath ?? NginxConfiguration.defaultPath }

    static func usesModuleSettings(_ options: ConnectionOptions) -> Bool {
        [options.endpoint, options.caFile, options.apiKeyFile, Environment.value("KMS_PKCS11_CONF")].allSatisfy {
            $0 == nil
        }
    }

    var needsKMS: Bool { keys.contains(where: \.kind.needsKMS) }

    /// The QUIC addresses at which an unvalidated client can cause a KMS signature.
    var quicAddressesWithoutRetry: [String] {
        let kmsKeys = Set(keys.filter { $0.kind.needsKMS }.map(\.value))
        var hasRetry: [String: Bool] = [:]
        var addresses: Set<String> = []
        for server in configuration.blocks {
            for listen in server.directives["listen"] ?? [] where listen.contains("quic") {
                let address = String(listen[0].trimmingPrefix("*:").trimmingPrefix("0.0.0.0:"))
                // NGINX sends Retry before it knows the server name, so the default server's setting applies.
                if hasRetry[address] == nil || listen.contains("default_server") || listen.contains("default") {
                    hasRetry[address] = configuration.values(of: "quic_retry", in: server).first?.lowercased() == "on"
                }
                if configuration.values(of: "ssl_certificate_key", in: server).contains(where: kmsKeys.contains) {
                    addresses.insert(address)
                }
            }
        }
        return addresses.filter { hasRetry[$0] == false }.sorted()
    }
}
