// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSClient
import KMSSupport
import OpenSSLCrypto

/// An engine or a provider of an openssl.cnf that loads a PKCS#11 module.
struct OpenSSLLoader {
    enum Kind: String { case engine, provider }

    var kind: Kind
    var name: String
    /// The engine's or provider's own file.
    var library: String
    /// Without one p11-kit chooses.
    var module: String?
    var pin: String?

    var description: String { "the \(kind.rawValue) \(name) loads \(module ?? "p11-kit's modules")" }

    /// Longer PINs are cut when pkcs11-provider reads them from a file (versions up to 1.2, src/util.h).
    private static var longestPINFromFile: Int { 31 }

    static func all(in configuration: OpenSSLConfiguration) -> [OpenSSLLoader] {
        let engines = configuration.loaded("engines").compactMap { name, section -> OpenSSLLoader? in
            let module = configuration.value("MODULE_PATH", in: section)
            guard module != nil || name == "pkcs11" else { return nil }
            return OpenSSLLoader(
                kind: .engine, name: name,
                library: configuration.value("dynamic_path", in: section) ?? standardLibrary(.engine) ?? "pkcs11.so",
                module: module, pin: configuration.value("PIN", in: section))
        }
        let providers = configuration.loaded("providers").compactMap { name, section -> OpenSSLLoader? in
            let module = configuration.value("pkcs11-module-path", in: section)
            guard module != nil || name == "pkcs11" else { return nil }
            return OpenSSLLoader(
                kind: .provider, name: name,
                library: configuration.value("module", in: section) ?? standardLibrary(.provider) ?? "pkcs11.so",
                module: module, pin: configuration.value("pkcs11-module-token-pin", in: section))
        }
        return engines + providers
    }

    /// Where Debian's package puts it.
    private static func standardLibrary(_ kind: Kind) -> String? {
        let folder = kind == .engine ? OpenSSLConfiguration.enginesFolder : OpenSSLConfiguration.providersFolder
        return folder.map { $0 + "/pkcs11.so" }
    }

    private static func package(_ kind: Kind) -> String {
        kind == .engine ? "libengine-pkcs11-openssl" : "pkcs11-provider"
    }

    static func isInstalled(_ kind: Kind) -> Bool { standardLibrary(kind).map { access($0, R_OK) == 0 } ?? false }

    /// What to do where no openssl.cnf loads the module, by what is installed.
    static var advice: String {
        let sample = { (kind: Kind) in
            "set OPENSSL_CONF to a copy of \(kind == .engine ? "openssl.cnf" : "openssl-provider.cnf")"
        }
        if isInstalled(.engine) { return sample(.engine) + " for the engine that is installed." }
        if isInstalled(.provider) { return sample(.provider) + " for the provider that is installed." }
        return "install \(package(.engine)) or \(package(.provider)), and \(sample(.engine)) or openssl-provider.cnf."
    }

    /// Why the file of an engine or a provider cannot be read; nil: it can.
    static func absence(of file: String, _ kind: Kind, _ name: String) -> String? {
        guard access(file, R_OK) != 0 else { return nil }
        return "the \(kind.rawValue) \(name) is not at \(file): \(String(cString: strerror(errno)))"
    }

    /// What is wrong, and what to do.
    var problem: (String, String)? {
        let (libraryKey, moduleKey, option) =
            kind == .engine ? ("dynamic_path", "MODULE_PATH", "-e") : ("module", "pkcs11-module-path", "-m")
        if let problem = OpenSSLLoader.absence(of: library, kind, name) {
            let isOwn = library == "/usr/lib/engines/engine_pkcs11.so"
            return (
                problem,
                "Install \(isOwn ? "kms-openssl" : OpenSSLLoader.package(kind)), or correct \(libraryKey):"
                    + " openssl version \(option) prints the directory."
            )
        }
        if let module, access(module, R_OK) != 0 {
            return (
                "\(moduleKey) \(module): \(String(cString: strerror(errno)))",
                "Correct \(moduleKey): `make install` puts the module at /usr/lib/kms-pkcs11/kms_pkcs11.so."
            )
        }
        return pinProblem
    }

    /// Whether it loads this product's module. The PIN of any other token must not reach a KMS.
    private var loadsOwnModule: Bool {
        guard let module else { return OwnProvider.isOwn(library) }
        return ["kms_pkcs11.so", "libkms_pkcs11.so"].contains(module.realPath.fileName)
    }

    /// The PIN that the openssl.cnf of this environment gives to the module.
    static var configuredPIN: (path: String, text: String)? {
        guard let path = OpenSSLConfiguration.defaultPath, let configuration = try? OpenSSLConfiguration(path: path),
            let loader = all(in: configuration).first(where: { $0.loadsOwnModule && $0.pin != nil }),
            var pin = loader.pin
        else { return nil }
        // pkcs11-provider reads this file itself, and passes on its first line.
        if loader.kind == .provider, pin.hasPrefix("file:"), let file = try? GivenFile(path: String(pin.dropFirst(5))) {
            let line = file.bytes.prefix(longestPINFromFile).prefix { $0 != 0x0A && $0 != 0x0D }
            pin = String(decoding: line, as: UTF8.self)
        }
        guard !pin.isEmpty, pin != CredentialSource.configuredPIN else { return nil }
        return (path, pin)
    }

    /// Why the PIN is unusable, with the remedy; nil if it is usable, or if this user cannot check it.
    private var pinProblem: (String, String)? {
        guard let pin else { return nil }
        let remedy = "Correct the PIN in this file, or remove the PIN and set api_key in kms-pkcs11.conf."
        var text = pin
        // The provider opens this file itself, and the module gets what it holds.
        if kind == .provider, pin.hasPrefix("file:") {
            let path = String(pin.dropFirst(5))
            let file: GivenFile
            do throws(GivenFile.Failure) {
                file = try GivenFile(path: path)
            } catch {
                return error.isPermission
                    ? nil : ("cannot read the PIN file \(path): \(error.reason)", remedy)
            }
            let line = file.bytes.prefix { $0 != 0x0A && $0 != 0x0D }
            guard !line.isEmpty else { return ("the PIN file \(path) is empty", remedy) }
            guard line.count <= OpenSSLLoader.longestPINFromFile else {
                return (
                    "\(pin): pkcs11-provider reads no more than \(OpenSSLLoader.longestPINFromFile) characters of it",
                    "Point pkcs11-module-token-pin to a file that contains file:/path/to/api-key, or set"
                        + " api_key in kms-pkcs11.conf."
                )
            }
            text = String(decoding: line, as: UTF8.self)
        }
        guard CredentialSource.isReference(text) else { return nil }
        do throws(CredentialError) {
            _ = try CredentialSource.resolve(text, for: [], environment: Environment.value)
            return nil
        } catch {
            return error.isPermission ? nil : ("the PIN is unusable: \(error.description)", remedy)
        }
    }
}
