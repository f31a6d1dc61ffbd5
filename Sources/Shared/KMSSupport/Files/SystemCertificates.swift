internal import Glibc

/// The operating system's collection of CA certificates, as bytes.
package enum SystemCertificates {
    /// The file of `SSL_CERT_FILE`, else the first of the usual ones that can be read; nil: there is none.
    package static func read() -> [UInt8]? {
        if let path = getenv("SSL_CERT_FILE"), path.pointee != 0 { return contents(String(cString: path)) }
        for path in usual {
            if let bytes = contents(path) { return bytes }
        }
        return nil
    }

    /// The files of the CAs that an administrator has added to the collection.
    package static func additions() -> [[UInt8]] {
        func files(_ path: String, depth: Int) -> [[UInt8]] {
            guard depth > 0, let names = try? GivenFile.names(inFolder: path) else { return [contents(path) ?? []] }
            return names.flatMap { files("\(path)/\($0)", depth: depth - 1) }
        }
        return ["/usr/local/share/ca-certificates", "/etc/pki/ca-trust/source/anchors", "/etc/pki/trust/anchors"]
            .flatMap { files($0, depth: 2) }
    }

    private static var usual: [String] {
        [
            "/etc/ssl/certs/ca-certificates.crt",  // Debian, Ubuntu, Alpine, Arch
            "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Fedora, RHEL
            "/etc/pki/tls/certs/ca-bundle.crt",  // older RHEL, Amazon Linux
            "/etc/ssl/ca-bundle.pem",  // SUSE
            "/etc/ssl/cert.pem",
        ]
    }

    /// nil also for an empty file.
    private static func contents(_ path: String) -> [UInt8]? {
        let bytes = try? GivenFile(path: path, limit: 16 << 20, pipes: .brief).bytes
        return bytes?.isEmpty == false ? bytes : nil
    }
}
