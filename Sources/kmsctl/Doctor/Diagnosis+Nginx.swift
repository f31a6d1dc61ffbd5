// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSSupport

extension Diagnosis {
    /// Whether NGINX's keys are in the KMS, and whether it serves other clients while it waits for the KMS.
    ///
    /// - Parameter path: nil for the default nginx.conf, which is reported only if it uses a key in a KMS.
    mutating func nginx(_ path: String?) {
        let file = path ?? NginxConfiguration.defaultPath
        let nginx: NginxConfiguration
        do {
            nginx = try NginxConfiguration(path: file)
        } catch {
            guard path != nil || error.path != file else { return }
            return warn(
                .nginx, slot: nil, subject: error.path, "cannot read \(error.path): \(error.reason)",
                remedy: "Run doctor as root, and specify NGINX's main configuration file with --nginx-conf.")
        }
        let loaders = NginxKey.Loaders(nginx)
        let keys = Self.keys(of: ["ssl_certificate_key"], in: nginx, loaders)
        let clientKeys = Self.keys(of: NginxConfiguration.upstreamKeyDirectives, in: nginx, loaders)
        let upstreamKeys = clientKeys.filter {
            [.reference, .nameReference, .hsmReference, .ownName, .otherLoader].contains($0.kind)
        }
        if !upstreamKeys.isEmpty {
            let names = Self.list(upstreamKeys.map(\.value))
            warn(
                .nginx, slot: nil, subject: names, "keys for upstream connections block the worker: \(names)",
                remedy: "Use keepalive in the upstream block, so that few connections need a signature.")
        }
        let kmsKeys = keys.filter { $0.kind.needsKMS }
        guard !kmsKeys.isEmpty || !upstreamKeys.isEmpty || loaders.hasOwnProvider || path != nil else { return }
        certificateAlgorithms(nginx)
        let hasModule = !kmsKeys.isEmpty && nginxModule(nginx, at: file)
        let unloadable = Set(references.filter { $0.obstacle != nil }.map(\.path))
        let reported =
            keys.filter { !unloadable.contains(nginx.resolve($0.value)) } + clientKeys.filter { !$0.kind.needsKMS }
        for kind in NginxKey.allCases {
            let values = reported.filter { $0.kind == kind }.map(\.value)
            if !values.isEmpty { nginxKeys(kind, Self.list(values), hasModule: hasModule) }
        }
        guard !kmsKeys.isEmpty else {
            if path != nil { skip(.nginx, slot: nil, subject: file, "\(file) has no ssl_certificate_key in a KMS") }
            return
        }
        if nginx.arguments(of: "listen").contains(where: { $0.contains("quic") }) {
            warn(
                .nginx, slot: nil, subject: "quic",
                "HTTP/3 handshakes cannot pause, and block all clients of the worker",
                remedy: "Remove quic from the listen lines, unless latency to the KMS is low.")
        }
        if kmsKeys.allSatisfy({ $0.kind == .variable }) {
            warn(
                .nginx, slot: nil, subject: file,
                "all keys are selected by variables, so the workers must read the API key and the"
                    + " module's configuration",
                remedy: "Use a fixed key reference in one server block. The master process then reads both as root.")
        }
        guard hasModule else { return }
        nginxOpenFiles(nginx)
        if let method = nginx.values(of: "use").first(where: { $0 == "select" || $0 == "poll" }) {
            warn(
                .nginx, slot: nil, subject: method, "signatures block with the event method \(method)",
                remedy: "Remove `use \(method);`, so that NGINX uses epoll.")
        }
    }

    private static func keys(
        of directives: [String], in nginx: NginxConfiguration, _ loaders: NginxKey.Loaders
    ) -> [(value: String, kind: NginxKey)] {
        var seen: Set<String> = []
        return directives.flatMap(nginx.values).filter { seen.insert($0).inserted }.compactMap { value in
            NginxKey(value, in: nginx, loaders: loaders).map { (value, $0) }
        }
    }

    /// The first few values. A URI is cut before its PIN, and an inline key is left out.
    private static func list(_ values: [String]) -> String {
        let shown = values.prefix(5).map { value -> Substring in
            if value.hasPrefix("data:") { return "data:<redacted>" }
            return value.firstRange(of: "pin-value=").map { value[..<$0.upperBound] + "<redacted>" } ?? value[...]
        }
        return shown.joined(separator: ", ")
            + (values.count > shown.count ? " and \(values.count - shown.count) more" : "")
    }

    private mutating func nginxModule(_ nginx: NginxConfiguration, at path: String) -> Bool {
        let module = "ngx_kms_pause_module.so"
        if nginx.values(of: "load_module").contains(where: { $0.hasSuffix(module) }) {
            pass(.nginx, subject: path, "\(path) loads \(module)")
            return true
        }
        warn(
            .nginx, slot: nil, subject: path, "\(path) does not load \(module), so each signature blocks a worker",
            remedy:
                "Install libnginx-mod-kms-pause, and keep `include /etc/nginx/modules-enabled/*.conf;` in nginx.conf.")
        return false
    }

    private mutating func nginxKeys(_ kind: NginxKey, _ names: String, hasModule: Bool) {
        let verb = hasModule ? "can pause" : "can pause with the module"
        let create = "`kmsctl key reference NAME --output FILE`"
        let (detail, remedy): (String, String?) =
            switch kind {
            case .reference: ("these keys \(verb), and NGINX starts without the KMS", nil)
            case .ownName: ("these keys \(verb), but NGINX needs the KMS to start", nil)
            case .hsmReference: ("these HSM key references \(verb), but NGINX needs the KMS to start", nil)
            case .unloadedHSMReference:
                (
                    "the kms-pkcs11 provider is not loaded for these HSM key references, so signatures can be invalid",
                    "Add `ssl_engine kms;` to nginx.conf, or run doctor with the OPENSSL_CONF of NGINX."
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
                    "Use `ssl_engine kms;` with files from \(create), or set dynamic_path to the kms-pkcs11 engine."
                )
            case .unloadedReference:
                (
                    "no provider is loaded for these key references",
                    "Add `ssl_engine kms;` to nginx.conf, or run doctor with the OPENSSL_CONF of NGINX."
                )
            case .unreadable: ("cannot read a key from these files", "Run doctor as root, or correct the files.")
            }
        guard let remedy else { return pass(.nginx, subject: names, "\(detail): \(names)") }
        warn(.nginx, slot: nil, subject: names, "\(detail): \(names)", remedy: remedy)
    }

    /// A paused handshake takes two descriptors, and a worker has up to 256 connections to the KMS.
    private mutating func nginxOpenFiles(_ nginx: NginxConfiguration) {
        guard let limit = nginx.values(of: "worker_rlimit_nofile").first.flatMap({ Int($0) }) else { return }
        // 512 is NGINX's default.
        let connections = nginx.values(of: "worker_connections").first.flatMap { Int32($0) } ?? 512
        let needed = 2 * Int(connections) + 256
        guard limit < needed else { return }
        warn(
            .nginx, slot: nil, subject: "worker_rlimit_nofile",
            "worker_rlimit_nofile \(limit) is too low if all \(connections) connections wait for a signature",
            remedy: "Set worker_rlimit_nofile to \(needed) or more.")
    }
}
