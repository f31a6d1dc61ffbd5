// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSFleet
import KMSNginx
import KMSSites
import KMSSupport

extension Diagnosis {
    mutating func unreadableNginx(_ error: NginxConfiguration.Failure, isRequested: Bool, _ options: ConnectionOptions)
    {
        guard isRequested || error.isSyntax || error.path != NginxSetup.defaultPath else { return }
        let failure = error.described(
            remedy: "Run doctor as root, and specify NGINX's main configuration file with --nginx-conf.")
        let stopsOurNginx = (error.isSyntax || error.isMissingInclude) && NginxSetup.usesModuleSettings(options)
        reportProblem(.nginx, subject: error.path, failure, isError: isRequested || stopsOurNginx)
    }

    /// Whether NGINX's keys are in the KMS, and whether it serves other clients while it waits for the KMS.
    ///
    /// The default nginx.conf is reported only if it uses a key in a KMS, or loads the provider.
    mutating func nginx(_ setup: NginxSetup) {
        let (nginx, file) = (setup.configuration, setup.path)
        let kmsKeys = setup.keys.filter { $0.kind.needsKMS }
        guard !kmsKeys.isEmpty || setup.loaders.hasOwnProvider || setup.isRequested else { return }
        certificateAlgorithms(nginx)
        nginxSites(setup)
        if !kmsKeys.isEmpty { nginxModule(setup) }
        let unloadable = Set(references.filter { $0.obstacle != nil }.map(\.path))
        let keys = setup.keys.filter { !unloadable.contains(nginx.resolve($0.value)) }
        let loaded = nginxStart(setup, keys: keys)
        for kind in NginxKey.allCases {
            // Such an NGINX cannot start, so advice about faster engines would mislead.
            if kind == .otherLoader, loaded == nil, setup.program?.supportsEngines == false { continue }
            let values = keys.filter { $0.kind == kind }.map(\.value)
            if !values.isEmpty { nginxKeys(kind, values, loaded: loaded, hasModule: setup.hasModule) }
        }
        guard !kmsKeys.isEmpty else {
            guard setup.isRequested else { return }
            return skip(.nginx, slot: nil, subject: file, "\(file) has no ssl_certificate_key in a KMS")
        }
        let addresses = setup.quicAddressesWithoutRetry
        if !addresses.isEmpty {
            warn(
                .nginx, slot: nil, subject: "quic",
                "without quic_retry, HTTP/3 packets with a forged source address cost KMS signatures: "
                    + Self.list(addresses),
                remedy: "Add `quic_retry on;` to the http block (async.md, Floods).")
        }
        if kmsKeys.allSatisfy({ $0.kind == .variable }) {
            warn(
                .nginx, slot: nil, subject: file,
                "all keys are selected by variables, so the workers must read the API key and the"
                    + " module's configuration",
                remedy: "Use a fixed key reference in one server block. The master process then reads both as root.")
        }
        guard setup.hasModule else { return nginxKeyCache(setup) }
        nginxOpenFiles(nginx)
        if let method = nginx.values(of: "use").first(where: { $0 == "select" || $0 == "poll" }) {
            warn(
                .nginx, slot: nil, subject: method, "signatures block with the event method \(method)",
                remedy: "Remove `use \(method);`, so that NGINX uses epoll.")
        }
    }

    /// Credentials are reread when a key is loaded. With one of our `load_module` lines, each reload rereads them.
    private mutating func nginxKeyCache(_ setup: NginxSetup) {
        let directive = "ssl_object_cache_inheritable"
        guard setup.configuration.kmsProviders.isEmpty else { return }
        guard setup.program?.inheritsKeys == true, setup.keys.contains(where: { $0.kind.isOwnFile }),
            setup.configuration.values(of: directive).first?.lowercased() != "off"
        else { return }
        warn(
            .nginx, slot: nil, subject: directive,
            "without `\(directive) off;`, a reload reuses the loaded keys and ignores a new API key",
            remedy: "Add that directive to the main context of nginx.conf, or install the NGINX module.")
    }

    /// The first few values. A URI is cut before its PIN, and an inline key is left out.
    private static func list(_ values: [String]) -> String {
        let shown = values.map { value -> String in
            if value.hasPrefix("data:") { return "data:<redacted>" }
            return value.firstRange(of: "pin-value=").map { value[..<$0.upperBound] + "<redacted>" } ?? value
        }
        return Output.firstFew(shown)
    }

    private mutating func nginxModule(_ setup: NginxSetup) {
        let (path, module) = (setup.path, NginxProgram.moduleName + ".so")
        if let program = setup.program, program.hasStaticModule {
            return pass(.nginx, subject: path, "\(program.path) is built with \(NginxProgram.moduleName)")
        }
        guard !setup.hasModule else { return pass(.nginx, subject: path, "\(path) loads \(module)") }
        judge(subject: path) { $0.probeModule(of: LocalNginx(setup.configuration, program: setup.program)) }
    }

    /// - Parameter loaded: the result of `nginxStart`.
    private mutating func nginxKeys(_ kind: NginxKey, _ values: [String], loaded: Set<String>?, hasModule: Bool) {
        let names = Self.list(values)
        let start = loaded?.isSuperset(of: values) == true ? ", and NGINX starts without the KMS" : ""
        let load =
            (hasModule ? "Install kms-openssl" : "Begin nginx.conf with `load_module \(OwnProvider.packagedPath);`")
            + ", or run doctor with the OPENSSL_CONF of NGINX."
        let verb = hasModule ? "do not block NGINX" : "block NGINX without the NGINX module"
        let create = "`kmsctl key reference NAME --output FILE`"
        let (detail, remedy): (String, String?) =
            switch kind {
            case .reference: ("these keys \(verb)\(start)", nil)
            case .ownName: ("these keys \(verb), but NGINX needs the KMS to start", nil)
            case .hsmReference: ("these HSM key references \(verb), but NGINX needs the KMS to start", nil)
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
        if let remedy {
            warn(.nginx, slot: nil, subject: names, "\(detail): \(names)", remedy: remedy)
        } else if loaded != nil {
            pass(.nginx, subject: names, "\(detail): \(names)")
        }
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
