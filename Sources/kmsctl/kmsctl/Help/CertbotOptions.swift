// SPDX-License-Identifier: Apache-2.0

/// What takes the place of certbot's options.
enum CertbotOptions {
    /// The line that follows a usage error. Arguments after `--` are lego's.
    static func hint(for arguments: [String]) -> String {
        // The agents have an option --nginx of their own.
        guard ["site", "cert", "nginx", "renewer", "--nginx"].contains(arguments.first) else { return "" }
        let options = arguments.prefix { $0 != "--" }.map { $0.prefix { $0 != "=" } }
        return options.compactMap(replacement).first.map { $0 + "\n" } ?? ""
    }

    private static func replacement(of option: Substring) -> String? {
        switch option {
        case "--nginx": "To take over NGINX's sites, see `kmsctl help nginx adopt`."
        case "-d", "--cert-name": "Give a site's name without an option, as in `kmsctl site renew NAME`."
        case "--email", "-m": "The ACME account's address goes into --acme-email."
        case "--staging", "--test-cert": "To test with a staging CA, run `kmsctl site renew NAME --dry-run`."
        case "--force-renewal": "`kmsctl site renew NAME` always renews."
        default: nil
        }
    }
}
