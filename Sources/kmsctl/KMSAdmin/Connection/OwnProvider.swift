// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSClient
import KMSSupport
import OpenSSLCrypto

/// The provider of kms-pkcs11 in an openssl.cnf.
package struct OwnProvider {
    package enum Folder: String {
        case engine, provider

        /// Where OpenSSL looks; a variable of the program's environment counts more than what was built in.
        package var path: String? {
            switch self {
            case .engine: Environment.value("OPENSSL_ENGINES") ?? OpenSSLConfiguration.enginesFolder
            case .provider: Environment.value("OPENSSL_MODULES") ?? OpenSSLConfiguration.providersFolder
            }
        }
    }

    package var name: String
    private var section: String
    /// All that the file loads, in its order.
    private var loaded: [(name: String, section: String)]
    private let configuration: OpenSSLConfiguration

    /// nil: the file does not load it.
    package init?(_ configuration: OpenSSLConfiguration) {
        loaded = configuration.loaded("providers")
        let own = loaded.first { name, section in
            let library = configuration.value("module", in: section) ?? "\(name).so"
            return Self.isOwn(library.hasPrefix("/") ? library : "\(Folder.provider.path ?? "")/\(library)")
        }
        guard let own else { return nil }
        (name, section) = own
        self.configuration = configuration
    }

    /// What is wrong, and what to do.
    package var problem: (String, String)? {
        let standard = loaded.firstIndex { ["default", "fips"].contains($0.name) }
        guard let standard else {
            return (
                "it loads the provider \(name) and no other, so OpenSSL has no algorithms of its own",
                "Add `default = default_section` before \(name), and `activate = 1` to [default_section]."
            )
        }
        for (name, section) in loaded {
            if section == "default" {
                return (
                    "OpenSSL reserves [default] for the unnamed section at the top of the file, so"
                        + " no provider is loaded",
                    "Rename the section of the provider \(name), for example to [default_section]."
                )
            }
            if configuration.value("activate", in: section) == nil {
                return ("the provider \(name) is not active", "Add `activate = 1` to [\(section)].")
            }
        }
        if let own = loaded.firstIndex(where: { $0.name == name }), own < standard {
            return (
                "the provider \(name) is listed before \(loaded[standard].name), so TLS has no key"
                    + " exchange with P-256 and P-384",
                "List \(loaded[standard].name) before \(name)."
            )
        }
        if loaded.drop(while: { $0.name != name }).contains(where: { $0.name == "base" }) {
            return (
                "the provider \(name) is listed before base, which mistakes HSM key references for private keys",
                "List base before \(name)."
            )
        }
        // OpenSSL sorts the providers that it has whenever it looks for one (ossl_provider_find).
        let identity = configuration.value("identity", in: section) ?? name
        if let last = loaded.last?.name, last != name, identity < loaded[standard].name {
            return (
                "OpenSSL sorts the provider \(identity) before \(loaded[standard].name) when it loads \(last), so HSM"
                    + " key references produce invalid signatures, and TLS may lose P-256 and P-384",
                "Add `identity = kms` and `module = /usr/lib/kms-pkcs11/kms_openssl.so` to [\(section)]."
            )
        }
        if configuration.requiresFIPS, !assumesFIPS {
            return (
                "default_properties has fips=yes, so OpenSSL does not use the provider \(name)",
                "If your compliance policy allows it (provider.md, FIPS), add `assume_fips = yes` to [\(section)]."
            )
        }
        return nil
    }

    package var assumesFIPS: Bool { configuration.value("assume_fips", in: section) == "yes" }

    /// Whether the provider is in one of the places where the NGINX module searches for it.
    package static var isInstalled: Bool { installedPath != nil }

    package static var packagedPath: String { "/usr/lib/kms-pkcs11/kms_openssl.so" }

    package static var installedPath: String? {
        ["\(Folder.provider.path ?? "")/kms.so", packagedPath].first { access($0, R_OK) == 0 }
    }

    /// In the openssl.cnf that holds here.
    package static var configured: (path: String, provider: OwnProvider)? {
        guard let path = OpenSSLConfiguration.defaultPath, let configuration = try? OpenSSLConfiguration(path: path)
        else { return nil }
        return OwnProvider(configuration).map { (path, $0) }
    }

    /// What it logs in with at the first slot; nil: CLOUDHSM_PIN is not set, or OpenSSL does not know this provider.
    package static func credential(for endpoints: [String]) throws -> Secret? {
        guard let pin = Environment.value("CLOUDHSM_PIN"), pin != CredentialSource.configuredPIN,
            configured != nil || !links(in: .engine).isEmpty || !links(in: .provider).isEmpty
        else { return nil }
        guard CredentialSource.isReference(pin) || !pin.contains(":") else {
            throw CommandFailure(
                .input, "CLOUDHSM_PIN contains a colon, so it looks like an HSM's user:password",
                remedy: "Set it to an app's API key, or to file:/path to read the credential from a file.")
        }
        do {
            return try CredentialSource.resolve(pin, for: endpoints, environment: Environment.value)
        } catch {
            throw CommandFailure(.input, "CLOUDHSM_PIN: \(error.description)", remedy: "Correct it, or unset it.")
        }
    }

    /// The links in one of OpenSSL's folders, with what a program calls them.
    package static func links(in folder: Folder) -> [String] {
        guard let path = folder.path, let names = try? GivenFile.names(inFolder: path) else { return [] }
        return names.sorted().filter { $0.hasSuffix(".so") && isOwn("\(path)/\($0)") }.map {
            "\(folder.rawValue) \($0.dropLast(3)) (\(path)/\($0))"
        }
    }

    package static func isOwn(_ path: String) -> Bool {
        ["kms_openssl.so", "libkms_openssl.so"].contains(Path.resolved(path)?.split(separator: "/").last ?? "")
    }
}
