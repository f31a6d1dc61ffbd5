// SPDX-License-Identifier: Apache-2.0
import CProcess
import FoundationEssentials
import Glibc
import KMSSupport

/// Runs another program, by default without input. All its output goes to standard error, or to a file.
package enum Subprocess {
    package struct Failure: Error {
        /// The predicate of a sentence, such as "exited with status 1".
        package let reason: String
        package let hasStarted: Bool

        package init(reason: String, hasStarted: Bool = true) {
            self.reason = reason
            self.hasStarted = hasStarted
        }
    }

    /// Whether the path leads to an executable file. A directory has the same permission.
    package static func isProgram(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG && access(path, X_OK) == 0
    }

    /// The programs with this name in a list of directories such as PATH.
    package static func programs(named name: String, in directories: String) -> [String] {
        directories.split(separator: ":").map { "\($0)/\(name)" }.filter(isProgram)
    }

    /// Runs a program, and returns what it prints.
    ///
    /// - Parameters:
    ///   - parent: where to create that directory, if that is possible.
    ///   - command: gets a private directory, which is deleted afterwards.
    package static func capture(
        environment: ChildEnvironment, below parent: String? = nil, _ command: (String) throws -> [String]
    ) throws -> (output: String, failure: Failure?) {
        // TMPDIR can be too long for the path of a socket. A read-only container can write only to /run.
        let own: String? = parent.flatMap { TemporaryPath.makeFolder($0 + "/kmsctl-") }
        guard let folder = own ?? TemporaryPath.makeFolder("/tmp/kmsctl-") ?? TemporaryPath.makeFolder("/run/kmsctl-")
        else {
            throw CommandFailure(
                .input, "cannot create a directory in /tmp or /run", remedy: "Make /tmp writable, or free some space.")
        }
        defer { try? FileManager.default.removeItem(atPath: folder) }
        return try capture(command(folder), environment: environment)
    }

    /// Runs a program that needs no directory, and returns what it prints.
    package static func capture(_ arguments: [String], environment: ChildEnvironment) throws -> (
        output: String, failure: Failure?
    ) {
        let output = try MemoryFile()
        do {
            try run(arguments, environment: environment, seconds: 120, output: output)
            return (output.text, nil)
        } catch {
            return (output.text, error)
        }
    }

    /// - Parameters:
    ///   - arguments: the first is looked up in PATH.
    ///   - directory: the program's working directory.
    ///   - shouldKill: is polled while the program runs.
    package static func run(
        _ arguments: [String], environment: ChildEnvironment, seconds: Int, outputFile: String? = nil,
        input: MemoryFile? = nil, output: MemoryFile? = nil, directory: String? = nil,
        shouldKill: () -> Bool = { false }
    ) throws(Failure) {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0)
        defer { withExtendedLifetime((input, output)) {} }
        if let input { posix_spawn_file_actions_adddup2(&actions, input.descriptor, STDIN_FILENO) }
        if let output { posix_spawn_file_actions_adddup2(&actions, output.descriptor, STDERR_FILENO) }
        if let outputFile {
            posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, outputFile, O_WRONLY | O_CREAT | O_APPEND, 0o600)
        }
        posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO)
        if let directory { posix_spawn_file_actions_addchdir_np(&actions, directory) }
        let words: [UnsafeMutablePointer<CChar>?] = arguments.map { strdup($0) }
        let variables: [UnsafeMutablePointer<CChar>?] = environment.entries.map { strdup($0) }
        defer { for word in words + variables { free(word) } }
        // If the caller ignores SIGCHLD, the kernel discards the exit status.
        signal(SIGCHLD, SIG_DFL)
        var child: pid_t = 0
        let program = environment.path(of: arguments.first ?? "")
        let code = program.map { posix_spawnp(&child, $0, &actions, nil, words + [nil], variables + [nil]) } ?? ENOENT
        guard code == 0 else {
            throw Failure(reason: "cannot be started (\(String(cString: strerror(code))))", hasStarted: false)
        }
        let deadline = Deadline(milliseconds: seconds * 1_000)
        var status: CInt = -1
        while waitpid(child, &status, WNOHANG) == 0 {
            if deadline.isOver || shouldKill() { killTree(child) }
            Gate.pause(milliseconds: 10)
        }
        guard status != 0 else { return }
        guard !deadline.isOver else { throw Failure(reason: "timed out after \(seconds) s") }
        let number = status & 0x7F
        throw Failure(reason: number == 0 ? "exited with status \(status >> 8)" : "was killed by signal \(number)")
    }

    /// The program can be a wrapper script, whose child would keep an inherited lock. A process group would not get Ctrl-C.
    private static func killTree(_ root: pid_t) {
        kill(root, SIGSTOP)
        let parentLine: String = "\nPPid:\t\(root)\n"
        let processes: [pid_t] = ((try? GivenFile.names(inFolder: "/proc")) ?? []).compactMap { pid_t($0) }
        for process in processes {
            let status: [UInt8] = (try? GivenFile(path: "/proc/\(process)/status").bytes) ?? []
            if status.firstRange(of: parentLine.utf8) != nil { killTree(process) }
        }
        kill(root, SIGKILL)
    }
}
