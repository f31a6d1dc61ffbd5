import CommandSupport
import Glibc
import KMSAdmin
import KMSBackend
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport
import OpenSSLCrypto

// How programs that use OpenSSL, as NGINX, come to the module; none of it concerns those that load it themselves.

extension Diagnosis {
    /// Whether the openssl.cnf that holds here loads a PKCS#11 module, by engine or provider, and all of it is there.
    /// The machine's own file concerns nobody as long as it loads none.
    ///
    /// - Parameter isOptional: NGINX loads the provider itself, so the file does not have to.
    mutating func openSSL(isOptional: Bool) {
        guard let path = OpenSSLConfiguration.defaultPath, !path.isEmpty else { return }
        let isNamed = Environment.value("OPENSSL_CONF") != nil
        guard access(path, R_OK) == 0 else {
            let reason = String(cString: strerror(errno))
            guard isNamed else { return }
            return warn(
                .openssl, slot: nil, subject: path, "\(path): \(reason)",
                remedy: "Correct OPENSSL_CONF, or make the file readable by the user that the application runs as.")
        }
        let configuration: OpenSSLConfiguration
        do {
            configuration = try OpenSSLConfiguration(path: path)
        } catch {
            return warn(
                .openssl, slot: nil, subject: path, "\(path): \(error)",
                remedy: "Correct the file. Samples are in /usr/share/kms-pkcs11 or /usr/local/share/kms-pkcs11.")
        }
        if !configuration.requiresFIPS, let system = OpenSSLConfiguration.systemPath,
            (try? OpenSSLConfiguration(path: system))?.requiresFIPS == true
        {
            warn(
                .openssl, slot: nil, subject: path,
                "\(system) enables FIPS mode, but OPENSSL_CONF replaces it with \(path), which does not",
                remedy: "Copy the FIPS settings to this file, or unset OPENSSL_CONF (provider.md, FIPS).")
        }
        let loaders = OpenSSLLoader.all(in: configuration)
        for (name, section) in configuration.loaded("providers") where !loaders.contains(where: { $0.name == name }) {
            guard let file = configuration.value("module", in: section), file.hasPrefix("/"),
                let problem = OpenSSLLoader.absence(of: file, .provider, name)
            else { continue }
            return warn(
                .openssl, slot: nil, subject: path, "\(path): \(problem)",
                remedy: "Correct the module path in [\(section)].")
        }
        guard !loaders.isEmpty || !isNamed || isOptional || OwnProvider(configuration) != nil else {
            return warn(
                .openssl, slot: nil, subject: path, "\(path) loads no PKCS#11 module",
                remedy: "Programs that use OpenSSL, such as NGINX, need it: " + OpenSSLLoader.advice)
        }
        for loader in loaders {
            if let (problem, remedy) = loader.problem {
                warn(.openssl, slot: nil, subject: path, "\(path): \(problem)", remedy: remedy)
            } else {
                pass(.openssl, subject: path, "\(path): \(loader.description)")
            }
        }
    }
}

extension Diagnosis {
    /// The engine's library libp11 up to 0.4.12 gives up its list of private keys at the first one of a type that it
    /// does not know. NGINX then starts with no key at all. The module hides keys on curves that it does not know.
    mutating func strangersToEngine(_ keys: [KeyDescription], _ slot: Configuration.Slot) {
        guard OpenSSLLoader.isInstalled(.engine),
            let key = keys.first(where: { !$0.isPublicOnly && [.edwards, .montgomery].contains($0.curve?.family) })
        else { return }
        warn(
            .list, slot: slot.label, subject: key.name,
            "with libp11 up to 0.4.12, OpenSSL's pkcs11 engine finds no keys as long as the app can see \(key.name)",
            remedy: slot.remedies.hiding)
    }
}
