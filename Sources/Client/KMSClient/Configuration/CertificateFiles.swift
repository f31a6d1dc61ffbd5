internal import KMSSupport
internal import OpenSSLCrypto

/// A file that somebody named, or put into a folder that somebody named.
struct CertificateFile {
    let path: String
    /// It has at least one certificate.
    let content: KeyFile

    /// The file's name without its ending: what people call the certificate by.
    var name: String {
        let name = path.split(separator: "/").last.map(String.init) ?? path
        return name.lastIndex(of: ".").map { $0 > name.startIndex ? String(name[..<$0]) : name } ?? name
    }
}

extension ConfigurationEntry {
    /// A file with certificates.
    func certificateFile(_ path: String) throws(ConfigurationError) -> CertificateFile {
        var file = try self.file(path)
        return CertificateFile(path: file.path, content: try certificates(file.takeContent(), of: file.path))
    }

    /// - Parameter name: of the bytes, for messages.
    func certificates(_ bytes: Secret, of name: String) throws(ConfigurationError) -> KeyFile {
        try reading(name) { context in
            try KeyFile.withCertificates(bytes, in: context)
        }
    }

    /// Every file of the folder that ends like one with a certificate. What is none is left out; that there is none at
    /// all is an error.
    func certificateFolder(_ path: String) throws(ConfigurationError) -> [CertificateFile] {
        let folder = absolute(path)
        let names: [String]
        do throws(GivenFile.Failure) {
            names = try GivenFile.names(inFolder: folder)
        } catch {
            throw self.error("cannot read the directory \(folder): \(error.reason)", error.kind)
        }
        var files: [CertificateFile] = []
        for name in names.sorted() where ConfigurationEntry.isCertificateName(name) {
            guard var file = try? GivenFile(path: folder + "/" + name, limit: 16 << 20) else { continue }
            // A damaged certificate is an error all the same: it would be missed later.
            let isCertificate = ["", "TRUSTED "].contains {
                file.bytes.offset(of: "-----BEGIN \($0)CERTIFICATE-----") != nil
            }
            do throws(ConfigurationError) {
                files.append(
                    CertificateFile(path: file.path, content: try certificates(file.takeContent(), of: file.path)))
            } catch {
                if isCertificate { throw error }
            }
        }
        guard !files.isEmpty else {
            throw self.error(
                "\(folder) has no readable certificate; add certificate files whose names end in .pem, .crt, .cer or"
                    + " .0")
        }
        return files
    }

    /// `.0` to `.9` are the names that openssl rehash makes.
    private static func isCertificateName(_ name: String) -> Bool {
        guard let dot = name.lastIndex(of: ".") else { return false }
        let end = name[name.index(after: dot)...]
        return ["pem", "crt", "cer"].contains(end) || (end.utf8.count == 1 && Int(end) != nil)
    }
}
