internal import COpenSSL

/// An openssl.cnf as OpenSSL itself reads it, with variables and `.include` resolved.
package struct OpenSSLConfiguration {
    /// Names and values of each section, in the order of the file.
    private var sections: [String: [(name: String, value: String)]] = [:]

    /// What every program's OpenSSL reads that is not told otherwise: the file of OPENSSL_CONF, else the machine's.
    package static var defaultPath: String? {
        guard let path = CONF_get1_default_config_file() else { return nil }
        defer { CRYPTO_free(path, "", 0) }
        return String(cString: path)
    }

    /// Where this machine's OpenSSL looks for engines and providers that are named without a path.
    package static var enginesFolder: String? { folder(OPENSSL_ENGINES_DIR) }
    package static var providersFolder: String? { folder(OPENSSL_MODULES_DIR) }

    /// OpenSSL says `ENGINESDIR: "/path"`, or `N/A`.
    private static func folder(_ kind: Int32) -> String? {
        let parts = String(cString: OpenSSL_version(kind)).split(separator: "\"")
        return parts.count > 1 ? String(parts[1]) : nil
    }

    /// - Throws: `CryptoError` when the file is no configuration; whether it can be read is for the caller to see.
    package init(path: String) throws(CryptoError) {
        ERR_set_mark()
        defer { ERR_pop_to_mark() }
        guard let file = NCONF_new(nil) else { throw CryptoError("out of memory") }
        defer { NCONF_free(file) }
        var line = 0
        guard NCONF_load(file, path, &line) > 0 else {
            guard line > 0 else { throw CryptoError("OpenSSL cannot read it") }
            throw CryptoError("line \(line), counting included files, is not of the form `name = value`")
        }
        guard let names = NCONF_get_section_names(file) else { return }
        defer { OPENSSL_sk_free(names) }
        for index in 0..<OPENSSL_sk_num(names) {
            guard let name = OPENSSL_sk_value(names, index)?.assumingMemoryBound(to: CChar.self) else { continue }
            sections[String(cString: name)] = OpenSSLConfiguration.values(NCONF_get_section(file, name))
        }
    }

    private static func values(_ section: OpaquePointer?) -> [(name: String, value: String)] {
        guard let section else { return [] }
        return (0..<OPENSSL_sk_num(section)).compactMap { index in
            guard let entry = OPENSSL_sk_value(section, index)?.assumingMemoryBound(to: CONF_VALUE.self).pointee,
                let name = entry.name, let value = entry.value
            else { return nil }
            return (String(cString: name), String(cString: value))
        }
    }

    package func value(_ name: String, in section: String) -> String? {
        sections[section]?.last { $0.name == name }?.value
    }

    /// The sections that `openssl_conf` leads to by way of `kind`, `engines` or `providers`, and their names there.
    package func loaded(_ kind: String) -> [(name: String, section: String)] {
        guard let start = value("openssl_conf", in: "default"), let list = value(kind, in: start) else { return [] }
        return (sections[list] ?? []).map { ($0.name, $0.value) }
    }
}
