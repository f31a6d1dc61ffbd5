import KMSSupport

/// Secrets come from a file, a variable or the terminal, never from the command line, where `ps` shows them.
package enum SecretInput {
    /// The one line of text in a file: a secret that is being set. `-` is standard input.
    package static func file(_ path: String, what: String) throws -> Secret {
        let content = try content(path, what: what)
        do throws(SecretTextError) {
            let text = try SecretText(content)
            if text.hasWrapping {
                Output.note("\(what) in \(path) has white space or quotation marks around it, which are part of it")
            }
            return text.secret
        } catch {
            throw CommandFailure(
                .input, "\(what) in \(path) \(error.reason)", remedy: "Write it as one line of text, in UTF-8.")
        }
    }

    /// The same for a secret that was set before: what it may be, the likeliest first.
    package static func readings(_ path: String, what: String) throws -> [Secret] {
        var file = try read(path, what: what)
        let (readings, problem) = SecretText.readings(of: &file)
        guard !readings.isEmpty else { throw CommandFailure(.input, "\(what) in \(path) is empty") }
        if let problem { Output.note("\(what) in \(path) \(problem.reason)") }
        return readings
    }

    package static func warnAboutMode(_ path: String) {
        Output.noteOnce("\(path) can be read by every user of this machine; chmod 600 it")
    }

    package static func content(_ path: String, what: String) throws -> Secret {
        var file = try read(path, what: what)
        return file.takeContent()
    }

    private static func read(_ path: String, what: String) throws -> GivenFile {
        let file = try InputFile.read(path, what: what, limit: 1 << 16)
        if file.isWorldReadable { warnAboutMode(path) }
        return file
    }
}
