// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSSupport

/// Advice that depends on who has packaged NGINX.
extension NginxProgram {
    /// How to add the NGINX module. A release has its package only for Debian's own NGINX.
    package static var moduleRemedy: String {
        guard Distribution.current == .debian, NginxProgram()?.prefix == "/usr/share/nginx" else {
            return "Build and load the NGINX module, as \"Build from source\" in platforms.md says."
        }
        return "Run `apt install libnginx-mod-kms-pause`, and keep its link in modules-enabled."
    }

    /// How to restart NGINX, without downtime if its package has a command for that.
    package static var restartCommand: String {
        let scripts = ["/etc/init.d/nginx", "/usr/libexec/initscripts/legacy-actions/nginx/upgrade"]
        if PrivateFile.exists("/usr/bin/nginx-upgrade") { return "nginx-upgrade" }
        if scripts.contains(where: PrivateFile.exists) { return "service nginx upgrade" }
        return "systemctl restart nginx"
    }

    /// How to replace the NGINX module at this path with one for the installed NGINX.
    package func rebuildRemedy(for module: String) -> String {
        var folder = Path.parent(of: module)
        let isVersion = folder.fileName.allSatisfy("0123456789.".contains)
        if isVersion { folder = Path.parent(of: folder) }
        let script = "/share/kms-pkcs11/nginx/module/build"
        let prefix = PrivateFile.exists("/usr" + script) ? "/usr" : "/usr/local"
        return
            "With the source of NGINX \(versionText ?? "itself") in SOURCE, run `NGINX_SRC=SOURCE \(prefix + script) \(folder.shellWord)`."
    }
}
