// SPDX-License-Identifier: Apache-2.0
import KMSSupport

/// Whether SELinux lets web servers connect to the KMS. A shell's commands can connect in any case.
package enum SELinux {
    /// SELinux is off or permissive, has another policy, or is hidden from this user.
    case notEnforced
    case allowsConnections
    case blocksConnections

    package static var setting: String { "httpd_can_network_connect" }
    package static var command: String { "setsebool -P \(setting) on" }

    package static var current: SELinux {
        guard flag("enforce") == true, let isAllowed = flag("booleans/" + setting) else { return .notEnforced }
        return isAllowed ? .allowsConnections : .blocksConnections
    }

    /// A boolean's file has the current value, and then the pending one.
    private static func flag(_ file: String) -> Bool? {
        guard let digit = try? GivenFile(path: "/sys/fs/selinux/" + file).bytes.first else { return nil }
        return digit == UInt8(ascii: "1")
    }

    /// The setting applies to the type httpd_t. An NGINX outside the usual paths runs with another type.
    package static func blocks(_ nginx: NginxConfiguration) -> Bool {
        guard current == .blocksConnections else { return false }
        guard let type = NginxProcess(nginx)?.seLinuxType else { return true }
        return type == "httpd_t"
    }
}
