// SPDX-License-Identifier: Apache-2.0
import KMSSupport

/// This machine's Linux distribution, for remedies that name its commands.
package enum Distribution {
    case debian
    /// Ubuntu, or another system with Debian's tools and its own builds.
    case debianDerivative
    /// RHEL, Fedora, Amazon Linux and their relatives.
    case redHat
    case other

    package static var current: Distribution {
        guard let file = try? GivenFile(path: "/etc/os-release") else { return .other }
        return Distribution(osRelease: String(decoding: file.bytes, as: UTF8.self))
    }

    package init(osRelease text: String) {
        func words(of name: String) -> [Substring] {
            let lines = text.split(whereSeparator: \.isNewline)
            guard let line = lines.last(where: { $0.hasPrefix(name + "=") }) else { return [] }
            return line.dropFirst(name.count + 1).split(whereSeparator: " \"'".contains)
        }
        let family = Set(words(of: "ID") + words(of: "ID_LIKE"))
        if words(of: "ID") == ["debian"] {
            self = .debian
        } else if !family.isDisjoint(with: ["debian", "ubuntu"]) {
            self = .debianDerivative
        } else if !family.isDisjoint(with: ["fedora", "rhel"]) {
            self = .redHat
        } else {
            self = .other
        }
    }

    package var providerRemedy: String {
        switch self {
        case .debian, .debianDerivative: "Run `apt install kms-openssl`."
        case .redHat: "In the release's folder, run `dnf install ./kms-pkcs11-*.rpm ./kms-openssl-*.rpm`."
        case .other: "Install the release's tarball, as install.md says."
        }
    }

    package var legoRemedy: String {
        switch self {
        case .debian: "Install it: `apt install lego`."
        case .debianDerivative:
            "Run `apt install lego`. On Ubuntu 22.04, install lego's own release in /usr/local/bin instead."
        case .redHat, .other: "Install lego's own release in /usr/local/bin."
        }
    }
}
