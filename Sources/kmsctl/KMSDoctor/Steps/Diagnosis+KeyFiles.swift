import KMSAdmin
import KMSFleet

// How programs that read a key file come to the module: by OpenSSL's provider and engine of kms-pkcs11.

extension Diagnosis {
    /// Under which names OpenSSL finds the file, and whether the openssl.cnf that holds here loads it as it must be. Where
    /// nothing refers to it, there is nothing to say.
    mutating func keyFiles() {
        let (engines, providers) = (OwnProvider.links(in: .engine), OwnProvider.links(in: .provider))
        if !engines.isEmpty || !providers.isEmpty {
            pass(
                .openssl, subject: nil,
                "OpenSSL finds the kms-pkcs11 provider as " + (engines + providers).joined(separator: ", "))
        }
        guard let (path, provider) = OwnProvider.configured else { return }
        if let (problem, remedy) = provider.problem {
            warn(.openssl, slot: nil, subject: path, "\(path): \(problem)", remedy: remedy)
        } else {
            pass(.openssl, subject: path, "\(path): the provider \(provider.name) reads key references")
        }
    }
}
