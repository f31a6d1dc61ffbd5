// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet

/// Whether NGINX's keys are in the KMS, and whether it serves other clients while it waits for the KMS.
package struct NginxRules {
    private let nginx: LocalNginx
    private let keys: [NginxKey]
    /// The values of those that need a KMS.
    private let kmsKeys: Set<String>

    private var configuration: NginxConfiguration { nginx.configuration }

    package init(_ nginx: LocalNginx, keys: [NginxKey]) {
        self.nginx = nginx
        self.keys = keys
        kmsKeys = Set(keys.filter(\.kind.needsKMS).map(\.value))
    }

    /// - Parameter loaded: the keys that NGINX has loaded in a test; nil if it cannot start.
    package func findings(loaded: Set<String>?) -> [Finding] {
        let kinds = NginxKey.Kind.allCases.compactMap { finding(of: $0, loaded: loaded) }
        guard !kmsKeys.isEmpty else { return kinds }
        let tuning = nginx.hasModule ? [openFiles, eventMethod] : [keyCache]
        return [module] + kinds + ([sessionResumption, quicRetry, variables] + tuning).compactMap(\.self)
    }

    private func advice(_ detail: String, _ remedy: String) -> Finding { Finding(.nginxAdvice, detail, remedy: remedy) }

    private var module: Finding {
        if let program = nginx.program, program.hasStaticModule {
            return .ok(.serving, "\(program.path) is built with \(NginxProgram.moduleName)")
        }
        guard nginx.hasModule else { return .missingModule(in: nginx.path, remedy: NginxProgram.moduleRemedy) }
        return .ok(.serving, "\(nginx.path) loads \(NginxProgram.moduleName).so")
    }

    private func finding(of kind: NginxKey.Kind, loaded: Set<String>?) -> Finding? {
        let values = keys.filter { $0.kind == kind }.map(\.value)
        // Such an NGINX cannot start, so advice about faster engines would mislead.
        guard !values.isEmpty, kind != .otherLoader || nginx.program?.supportsEngines != false else { return nil }
        let hasModule = nginx.hasModule
        let start = loaded?.isSuperset(of: values) == true ? ", and NGINX starts without the KMS" : ""
        let load =
            (hasModule ? "Install kms-openssl" : "Begin nginx.conf with `load_module \(OwnProvider.packagedPath);`")
            + ", or run doctor with the OPENSSL_CONF of NGINX."
        let verb = hasModule ? "do not block NGINX" : "block NGINX without the NGINX module"
        let create = "`kmsctl key reference NAME --output FILE`"
        let (detail, remedy): (String, String?) =
            switch kind {
            case .reference: ("these keys \(verb)\(start)", nil)
            case .hsmReference: ("these HSM key references \(verb), but NGINX needs the KMS to start", nil)
            case .ownName: ("these keys \(verb), but NGINX needs the KMS to start", nil)
            case .unloadedHSMReference:
                (
                    "the kms-pkcs11 provider is not loaded for these HSM key references, so signatures can be invalid",
                    load
                )
            case .privateKey: ("these are real private keys, not key references", KeyFileKind.privateKeyRemedy)
            case .encrypted: ("these files are encrypted, and probably real private keys", KeyFileKind.privateKeyRemedy)
            case .variable: ("these keys are chosen by a variable, and \(verb) if they are key references", nil)
            case .nameReference:
                (
                    "these keys \(verb), but NGINX needs the KMS to start",
                    "Add the public key: regenerate each file with \(create)."
                )
            case .otherLoader:
                (
                    "these keys block the worker, because libp11 or pkcs11-provider loads them",
                    "Use the NGINX module with files from \(create) and without pkcs11-provider, or set"
                        + " dynamic_path to the kms-pkcs11 engine."
                )
            case .unloadedReference: ("no provider is loaded for these key references", load)
            case .unreadable: ("cannot read a key from these files", "Run doctor as root, or correct the files.")
            }
        let text = "\(detail): \(Output.firstFew(values.map(Self.withoutSecret)))"
        if let remedy { return advice(text, remedy) }
        return loaded == nil ? nil : .ok(.serving, text)
    }

    private static func withoutSecret(_ value: String) -> String {
        if value.hasPrefix("data:") { return "data:<redacted>" }
        return value.firstRange(of: "pin-value=").map { value[..<$0.upperBound] + "<redacted>" } ?? value
    }

    private var sessionResumption: Finding? {
        let sites = configuration.sites.filter {
            $0.keys.contains(where: kmsKeys.contains)
                && SessionResumption.isOff(in: configuration.blocks[$0.block], of: configuration)
        }
        guard !sites.isEmpty else { return nil }
        let names = Output.firstFew(sites.map { $0.names.first?.text ?? $0.certificates[0] }.unique)
        return advice(
            "clients cannot resume TLS sessions with \(names), so \(SessionResumption.consequence)",
            SessionResumption.remedy)
    }

    private var quicRetry: Finding? {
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
        let open = addresses.filter { hasRetry[$0] == false }.sorted()
        guard !open.isEmpty else { return nil }
        return advice(
            "without quic_retry, HTTP/3 packets with a forged source address cost KMS signatures: \(Output.firstFew(open))",
            "Add `quic_retry on;` to the http block (async.md, Floods).")
    }

    private var variables: Finding? {
        guard keys.allSatisfy({ $0.kind == .variable || !$0.kind.needsKMS }) else { return nil }
        return advice(
            "all keys are selected by variables, so the workers must read the API key and the module's configuration",
            "Use a fixed key reference in one server block. The master process then reads both as root.")
    }

    /// Credentials are reread when a key is loaded. With one of our `load_module` lines, each reload rereads them.
    private var keyCache: Finding? {
        let directive = "ssl_object_cache_inheritable"
        guard configuration.kmsProviders.isEmpty, nginx.program?.inheritsKeys == true,
            keys.contains(where: \.kind.isOwnFile), configuration.values(of: directive).first?.lowercased() != "off"
        else { return nil }
        return advice(
            "without `\(directive) off;`, a reload reuses the loaded keys and ignores a new API key",
            "Add that directive to the main context of nginx.conf, or install the NGINX module.")
    }

    /// A paused handshake takes two descriptors, and a worker has up to 256 connections to the KMS.
    private var openFiles: Finding? {
        // 512 is NGINX's default.
        let connections = configuration.values(of: "worker_connections").first.flatMap { Int32($0) } ?? 512
        let needed = 2 * Int(connections) + 256
        guard let limit = configuration.values(of: "worker_rlimit_nofile").first.flatMap({ Int($0) }), limit < needed
        else { return nil }
        return advice(
            "worker_rlimit_nofile \(limit) is too low if all \(connections) connections wait for a signature",
            "Set worker_rlimit_nofile to \(needed) or more.")
    }

    private var eventMethod: Finding? {
        configuration.values(of: "use").first(where: ["select", "poll"].contains).map {
            advice("signatures block with the event method \($0)", "Remove `use \($0);`, so that NGINX uses epoll.")
        }
    }
}

extension Finding {
    static func missingModule(in path: String, remedy: String) -> Finding {
        let detail = "\(path) does not load \(NginxProgram.moduleName).so, so each signature blocks a worker"
        return Finding(.moduleMissing, detail, remedy: remedy)
    }
}
