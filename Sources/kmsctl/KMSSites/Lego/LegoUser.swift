// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc

/// The system user that runs a renewer's lego and DNS scripts, so that they reach neither kmsd nor root's files.
package final class LegoUser {
    static var name: String { "kms-renewer" }

    let uid: uid_t
    let gid: gid_t
    /// Whether a script that fails as this user is retried as root, for which it may have been written.
    let mayFallBack: Bool

    package init(uid: uid_t, gid: gid_t, mayFallBack: Bool = false) {
        self.uid = uid
        self.gid = gid
        self.mayFallBack = mayFallBack
    }

    /// Returns nil unless this process is root, and the user exists.
    convenience init?(mayFallBack: Bool) {
        guard geteuid() == 0, let entry = getpwnam(Self.name)?.pointee else { return nil }
        self.init(uid: entry.pw_uid, gid: entry.pw_gid, mayFallBack: mayFallBack)
    }

    var identity: String { "\(Self.name) \(mayFallBack)" }

    /// The start of a command that runs as this user, without root's terminal. It ends when kmsctl does.
    var prefix: [String] {
        [
            "/usr/bin/setsid", "/usr/bin/setpriv", "--reuid=\(uid)", "--regid=\(gid)", "--init-groups",
            "--no-new-privs",
            "--pdeathsig=KILL", "--",
        ]
    }

    /// A copy of an older unit lacks the capability to change the user.
    private(set) lazy var isUsable: Bool = {
        let test = prefix + ["/bin/true"]
        if (try? Subprocess.run(test, environment: .basic, seconds: 60, outputFile: "/dev/null")) != nil { return true }
        Output.noteOnce(
            "warning: lego runs as root, because setpriv cannot change to the user \(Self.name). Install util-linux, and the current kms-renewer.service"
        )
        return false
    }()

    static var isMissing: Bool { geteuid() == 0 && getpwnam(name) == nil }

    static var creation: [String] {
        ["/usr/sbin/useradd", "--system", "--user-group", "--home-dir=/nonexistent", "--shell=/usr/sbin/nologin", name]
    }

    /// The packages create the user, and `make install` does not. Returns whether it was missing.
    static func create() throws -> Bool {
        guard isMissing else { return false }
        let (output, failure) = try Subprocess.capture(creation, environment: .basic)
        guard let failure else { return true }
        throw CommandFailure(
            .input, "useradd \(failure.reason): \(output)",
            remedy: "Create the system user \(name), and repeat this command.")
    }
}
