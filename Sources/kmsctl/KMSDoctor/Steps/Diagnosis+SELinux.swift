import KMSFleet
import KMSNginx

extension Diagnosis {
    /// Whether SELinux lets web servers connect. Nothing is noted where it is not enforced, or hidden from this user.
    mutating func seLinux() {
        let setting = SELinux.setting
        switch SELinux.current {
        case .notEnforced: break
        case .allowsConnections: pass(.selinux, subject: setting, "SELinux lets web servers connect (\(setting))")
        case .blocksConnections:
            warn(
                .selinux, slot: nil, subject: setting,
                "SELinux blocks web servers from connecting to the KMS, even if the checks pass in this shell",
                remedy: "For NGINX and Apache: \(SELinux.command)")
        }
    }
}
