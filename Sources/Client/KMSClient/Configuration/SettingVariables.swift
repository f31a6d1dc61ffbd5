// SPDX-License-Identifier: Apache-2.0
internal import KMSConfiguration

/// Reads the variables `KMS_PKCS11_SETTING`, which configure the first slot without a file.
enum SettingVariables {
    static func name(of setting: String) -> String { "KMS_PKCS11_" + setting.uppercased().replacing(".", with: "_") }

    static func entries(_ variable: (String) -> String?) throws(ConfigurationError) -> [String: ConfigurationEntry] {
        var entries: [String: ConfigurationEntry] = [:]
        for key in ConfigurationKeys.slot {
            let name = name(of: key.name)
            var entry = variable(name).map { ConfigurationEntry(key.name, variable: name, text: $0) }
            if key.isSecret, key.group == .credential, let path = variable(name + "_FILE") {
                if let entry { throw entry.error("\(name)_FILE is also set; remove one of the two") }
                entry = ConfigurationEntry(
                    key.name, variable: name + "_FILE", text: "file:" + path.trimmingPrefix("file:"))
            }
            guard var entry, let text = entry.text else { continue }
            // A backend's own variable of this name keeps its precedence.
            if let backend = key.backend, BackendTable.kind(backend).variables.contains(where: { $0.name == name }) {
                continue
            }
            switch key.kind {
            case .number: if let number = Int(text) { entry.value = .number(number) }
            case .flag: if let flag = Bool(text) { entry.value = .boolean(flag) }
            case .texts: entry.value = .texts(text.split(separator: ",").map(\.trimmed).filter { !$0.isEmpty })
            case .text, .file, .ignored: break
            }
            guard key.problem(entry.value) == nil else { throw entry.error("it must be \(key.type)") }
            entries[key.name] = entry
        }
        if let list = entries["endpoints"], let one = entries["api_endpoint"] {
            throw list.error("\(one.origin) is also set; remove one of the two")
        }
        return entries
    }
}
