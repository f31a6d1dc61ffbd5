// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// What an adoption adds, so that NGINX reads key references.
///
/// The provider suffices, and fits every version of NGINX. The NGINX module loads the provider too, and keeps signatures
/// from blocking, but fits only one version.
package struct LoaderSetup {
    /// The library that nginx.conf gets a line for: the NGINX module or the provider.
    package private(set) var library: String?
    package private(set) var file: (place: ProviderFile, provider: String)?
    /// Whether NGINX has the NGINX module afterwards.
    package private(set) var hasModule: Bool
    private let nginx: LocalNginx

    package init(_ nginx: LocalNginx) throws {
        self.nginx = nginx
        hasModule = nginx.hasModule
        guard let program = nginx.program, !program.hasStaticModule, !Self.loadsProvider(nginx) else { return }
        if !hasModule, let module = program.installedModule(for: nginx.configuration) {
            library = module
            hasModule = true
        }
        let place = ProviderFile.available(in: nginx)
        guard hasModule else {
            let provider = try testedProvider(for: program)
            if let place { file = (place, provider) } else { library = provider }
            return
        }
        // The file keeps the sites up if an upgrade removes the module's package. The sites do not need it now.
        if let place, !Self.hasOtherProvider, let provider = try? testedProvider(for: program) {
            file = (place, provider)
        }
    }

    /// Whether NGINX activates our provider without the NGINX module.
    private static func loadsProvider(_ nginx: LocalNginx) -> Bool {
        if !nginx.configuration.kmsProviders.isEmpty { return true }
        if nginx.configuration.values(of: "ssl_engine").contains(where: ["kms", "cloudhsm"].contains) { return true }
        return OwnProvider.configured != nil
    }

    /// The NGINX module leaves key references to pkcs11-provider, if openssl.cnf loads that.
    private static var hasOtherProvider: Bool {
        let configuration = OpenSSLConfiguration.defaultPath.flatMap { try? OpenSSLConfiguration(path: $0) }
        return configuration?.loaded("providers").contains { $0.name.contains("pkcs11") } == true
    }

    /// Returns the provider's path, after NGINX has loaded it in a test.
    private func testedProvider(for program: NginxProgram) throws -> String {
        guard program.supportsProviders else {
            throw CommandFailure(
                .input,
                "\(program.path) does not use a shared OpenSSL 3, so it cannot load the provider for key references",
                remedy:
                    "Install the NGINX of your distribution or of nginx.org. For a static OpenSSL, see \"Build from source\" in platforms.md."
            )
        }
        guard let path = OwnProvider.installedPath?.realPath else {
            throw CommandFailure(
                .input, "the OpenSSL provider, which reads key references, is not installed",
                remedy: Distribution.current.providerRemedy)
        }
        if case .failed(let output) = program.test(loading: path, for: nginx.configuration) {
            throw CommandFailure(
                .input, "NGINX cannot load the provider: \(output)",
                remedy: "The provider must be as new as kmsctl. " + Distribution.current.providerRemedy)
        }
        return path
    }

    package static func line(loading library: String) -> String { "load_module \(NginxDirective.quoted(library));" }

    package var libraries: [String] { [library, file?.provider].compactMap(\.self) }

    package var notes: [String] {
        var notes: [String] = []
        if let library { notes.append("\(nginx.path) gets the line `\(Self.line(loading: library))`.") }
        if let file {
            notes.append("\(file.place.path) is written, so that NGINX also starts without the NGINX module.")
        }
        return notes
    }

    package func addLine(with editor: inout ConfigurationEditor) {
        guard let library, let first = nginx.configuration.directives.first else { return }
        editor.insert(Self.line(loading: library), before: first)
    }

    package func record(in list: inout SiteList) {
        if let library { list.addedModule = library }
        if !libraries.isEmpty { list.isWithoutModule = hasModule ? nil : true }
    }

    package func writeFile(in transaction: Transaction) throws {
        if let file { try file.place.write(loading: file.provider, in: transaction) }
    }
}
