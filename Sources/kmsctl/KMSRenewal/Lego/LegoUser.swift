// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc

/// The system user that runs a renewer's lego and DNS scripts, so that they reach neither kmsd nor root's files.
package struct LegoUser {
    package static var name: String { "kms-renewer" }

    let uid: uid_t
    let gid: gid_t

    package init(uid: uid_t, gid: gid_t) {
        self.uid = uid
        self.gid = gid
    }

    /// Returns nil unless this process is root.
    static func ifRoot() throws -> LegoUser? {
        guard geteuid() == 0 else { return nil }
        guard let entry = getpwnam(name)?.pointee, entry.pw_uid != 0 else {
            throw CommandFailure(
                .input, "lego never runs as root, and the unprivileged user \(name) does not exist",
                remedy: "Repeat `kmsctl renewer setup`, which creates it.")
        }
        return LegoUser(uid: entry.pw_uid, gid: entry.pw_gid)
    }

    /// The start of a command that runs as this user, without root's terminal. It ends when kmsctl does.
    package var prefix: [String] {
        [
            "/usr/bin/setsid", "/usr/bin/setpriv", "--reuid=\(uid)", "--regid=\(gid)", "--init-groups",
            "--no-new-privs",
            "--pdeathsig=KILL", "--",
        ]
    }

    /// Fails unless this process may change to the user.
    package func check() throws {
        guard let failure = try Subprocess.capture(prefix + ["/bin/true"], environment: .basic).failure else { return }
        throw CommandFailure(
            .input, "lego cannot run as the user \(Self.name): setpriv \(failure.reason)",
            remedy: "Install util-linux. If you have copied kms-renewer.service, copy the current one.")
    }

    /// The packages create the user, and `make install` does not.
    static func createIfMissing() throws {
        guard geteuid() == 0, getpwnam(name) == nil else { return }
        let options = ["--system", "--user-group", "--home-dir=/nonexistent", "--shell=/usr/sbin/nologin"]
        let (output, failure) = try Subprocess.capture(["/usr/sbin/useradd"] + options + [name], environment: .basic)
        // Another setup may have been faster.
        guard let failure, getpwnam(name) == nil else { return }
        throw CommandFailure(
            .input, "useradd \(failure.reason): \(output)",
            remedy: "Create the system user \(name), and repeat this command.")
    }
}
