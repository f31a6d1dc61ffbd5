// SPDX-License-Identifier: Apache-2.0
import KMSSupport

/// The file that `server` blocks include to answer the CA's HTTP challenges. It leaves every other request as it is.
package struct ChallengeSnippet: Equatable {
    /// Where lego writes the challenges of this machine's own renewals.
    package var webroot: String?
    /// The directory of each renewer, in which a file stands for each name that it manages. The directory's name is the
    /// thumbprint of the renewer's account. So a new name needs no reload.
    package var nameDirectories: [String] = []
    /// Whether the blocks need the numbered captures of a `server_name`, which every regular expression overwrites.
    var keepsCaptures: Bool = false

    private static var hostSuffix: String { "/$host" }
    private static var captures: String { "$kms_acme_captures" }

    init() {}

    /// A missing file answers nothing.
    init(file: String) {
        let directives = NginxDirective.all(in: (try? GivenFile(path: file).bytes) ?? [], of: file)
        webroot = directives.first { $0.name == "alias" }.map { String($0.value.dropLast()) }
        let tests = directives.filter { $0.name == "if" }.flatMap(\.words).filter { $0.hasSuffix(Self.hostSuffix) }
        nameDirectories = tests.map { String($0.dropLast(Self.hostSuffix.count)) }
        keepsCaptures = directives.contains { $0.name == "set" && $0.value == Self.captures }
    }

    package var text: String {
        var parts = ["# Written by kmsctl. It answers the ACME challenges of the sites that kmsctl manages."]
        if let webroot { parts.append(Self.files(in: webroot)) }
        if keepsCaptures { parts.append("set \(Self.captures) \"$1 $2 $3 $4 $5 $6 $7 $8 $9\";") }
        parts += nameDirectories.map(Self.responses)
        if keepsCaptures {
            let groups = Array(repeating: "([^ ]*)", count: 9).joined(separator: " ")
            parts.append("if (\(Self.captures) ~ \"^\(groups)$\") {\n}")
        }
        return parts.joined(separator: "\n") + "\n"
    }

    /// It matches only lego's current files, so a redirect and another ACME client keep working.
    private static func files(in webroot: String) -> String {
        """
        if (-f \(NginxDirective.quoted(webroot + "$uri"))) {
            rewrite ^ /.kms-acme$uri last;
        }
        location ^~ /.kms-acme/ {
            internal;
            alias \(NginxDirective.quoted(webroot + "/"));
            satisfy any;
            allow all;
        }
        """
    }

    /// RFC 8555, section 8.3: a token has at least 128 bits, and the response is the token and the thumbprint.
    private static func responses(in directory: String) -> String {
        let thumbprint = String(directory.split(separator: "/").last ?? "")
        return """
            if (-f \(NginxDirective.quoted(directory + hostSuffix))) {
                rewrite "^/[.]well-known/acme-challenge/(?<kms_acme_token>[A-Za-z0-9_-]{22,128})\\z" /.kms-acme-\(thumbprint) last;
            }
            location = /.kms-acme-\(thumbprint) {
                internal;
                default_type text/plain;
                return 200 "${kms_acme_token}.\(thumbprint)";
            }
            """
    }
}
