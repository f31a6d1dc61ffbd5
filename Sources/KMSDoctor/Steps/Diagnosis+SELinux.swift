import KMSSupport

extension Diagnosis {
    /// Whether SELinux lets web servers connect. Nothing is noted where it is not enforced, or hidden from this user.
    mutating func seLinux() {
        let folder = "/sys/fs/selinux"
        let setting = "httpd_can_network_connect"
        func first(_ file: String) -> UInt8? { (try? GivenFile(path: folder + file))?.bytes.first }
        // The first of a boolean's two figures is what holds now, the second what a commit would make of it.
        guard first("/enforce") == UInt8(ascii: "1"), let value = first("/booleans/" + setting) else { return }
        guard value == UInt8(ascii: "0") else {
            return pass(.selinux, subject: setting, "SELinux lets web servers connect (\(setting))")
        }
        warn(
            .selinux, slot: nil, subject: setting,
            "SELinux blocks web servers from connecting to the KMS, even if the checks pass in this shell",
            remedy: "For NGINX and Apache: setsebool -P \(setting) on")
    }
}
