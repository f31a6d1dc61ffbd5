// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSSupport

/// Protects a result that the KMS delivers only once from being lost.
enum ResultOutput {
    /// Rejects a file that cannot be written, or that may hold an earlier result.
    static func check(file: String) throws {
        guard !file.isEmpty else { throw CommandFailure(.input, "--output is empty", remedy: "Specify a file.") }
        guard case .file(let path) = try PrivateFile.place(of: file) else { return }
        var status = stat()
        guard stat(path, &status) != 0 || status.st_size == 0 else {
            throw CommandFailure(
                .input, "\(file) already exists; the request was not run", remedy: "Specify a new file.")
        }
        // This file is never committed. It shows whether the directory is writable and has free space.
        guard let probe = AtomicFile(path), writeAll([UInt8](repeating: 0, count: 65_536), to: probe.descriptor) else {
            throw PrivateFile.failure(file)
        }
    }

    /// Rejects /dev/null, a closed output and a pipe without a reader.
    ///
    /// - Parameter file: nil for standard output.
    static func checkKeepsSecret(_ file: String?) throws {
        var (status, null) = (stat(), stat())
        var isLost = false
        if let file {
            guard stat(file, &status) == 0 else { return }
        } else {
            var state = pollfd(fd: STDOUT_FILENO, events: 0, revents: 0)
            isLost = fstat(STDOUT_FILENO, &status) != 0 || poll(&state, 1, 0) > 0
        }
        let isNull =
            stat("/dev/null", &null) == 0 && status.st_mode & S_IFMT == S_IFCHR && status.st_rdev == null.st_rdev
        guard isLost || isNull else { return }
        throw CommandFailure(
            .input, "the result can be read only once, and the output would discard it; the request was not run",
            remedy: "Specify --output FILE.")
    }

    /// Saves a result that could not be written beside the session file, and returns the failure to report.
    static func rescue(_ content: [UInt8], after failure: CommandFailure) -> CommandFailure {
        var failure = failure
        do {
            let file = "\(Path.parent(of: try UserSession.path()))/result-\(time(nil))-\(getpid()).json"
            try PrivateFile.makeFolder(of: file)
            try PrivateFile.write(content, to: file)
            failure.remedy =
                "The result holds a secret and cannot be read again, so it was saved. Move or delete \(file)."
        } catch {
            failure.remedy = "The result cannot be read again. Request another approval."
        }
        return failure
    }
}
