// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSSupport

extension LegoOptions {
    /// The same options for a lego that runs in `directory`. The operator's relative paths keep their meaning.
    func relocated(to directory: String) throws -> LegoOptions {
        if hasHook {
            let script = "cd \(Target.absolute(".").shellWord) 2>/dev/null; exec \"$@\"\n"
            try PrivateFile.write(Array(script.utf8), to: directory + "/hook.sh")
        }
        var copy = mappingValues { name, value in
            // lego splits a hook at spaces, which an absolute path could have.
            if name.hasSuffix("-hook") { return "/bin/sh hook.sh " + value }
            return ["http.webroot", "env-file"].contains(name) ? Target.absolute(value) : value
        }
        copy.variables = Dictionary(
            uniqueKeysWithValues: environment.variables.map { ($0.key, Self.absolute($0.value, ofVariable: $0.key)) })
        return copy
    }

    static func namesFiles(variable name: String) -> Bool {
        ["PATH", "_FILE", "DIR", "_CERTIFICATE", "_CERTIFICATES", "_CREDENTIALS", "_BUNDLE", "_WEBROOT"].contains(
            where: name.hasSuffix)
    }

    private static func absolute(_ value: String, ofVariable name: String) -> String {
        // lego creates this file.
        if name == "ACME_DNS_STORAGE_PATH" { return Target.absolute(value) }
        let isSearched = name == "EXEC_PATH" && !value.contains("/")
        guard !isSearched, namesFiles(variable: name) else { return value }
        return value.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
            .map { Path.isTaken($0) ? Target.absolute($0) : $0 }.joined(separator: ":")
    }
}
