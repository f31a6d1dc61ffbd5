package import KMSSupport

/// Files of the operator's that hold a secret and nothing else.
package enum SecretFile {
    /// In bytes. A longer file is another one.
    private static var limit: Int { 65_536 }

    /// The one line of text in a file: a secret that is being set.
    ///
    /// - Parameter what: "passphrase", for messages.
    /// - Throws: `StartError` when it cannot be read, others can read it, or it holds no such line.
    package static func line(_ file: String, what: String) throws(StartError) -> SecretText {
        var given = try read(file, what: what)
        do throws(SecretTextError) {
            return try SecretText(given.takeContent())
        } catch {
            throw StartError(
                "the \(what) file \(file) \(error.reason); write the \(what) into it as one line of text, in UTF-8",
                .data)
        }
    }

    /// The same for a secret that was set before: what it may be, the likeliest first.
    ///
    /// - Parameter tell: gets a sentence when it is nothing that could be set today.
    package static func readings(
        _ file: String, what: String, tell: (String) -> Void
    ) throws(StartError) -> [Secret] {
        var given = try read(file, what: what)
        let (readings, problem) = SecretText.readings(of: &given)
        guard !readings.isEmpty else {
            throw StartError("the \(what) file \(file) is empty; write the \(what) into it, as one line", .data)
        }
        if let problem { tell("the \(what) file \(file) \(problem.reason)") }
        return readings
    }

    /// The file's bytes. As text, they would leave a copy in memory that cannot be wiped.
    static func content(_ file: String, what: String) throws(StartError) -> Secret {
        var given = try read(file, what: what)
        return Secret(copying: &given.bytes)
    }

    /// A pipe, such as `<(…)` of a shell, is read to its end, and `-` is standard input.
    private static func read(_ file: String, what: String) throws(StartError) -> GivenFile {
        let given: GivenFile
        do throws(GivenFile.Failure) {
            given =
                file == "-"
                ? try .standardInput(limit: limit) : try GivenFile(path: file, limit: limit, pipes: .patient)
        } catch {
            guard error.code == 0 else {
                throw StartError(cannot: "read the \(what) file \(Redaction.path(file))", error.code)
            }
            throw StartError(
                "the \(what) file \(file) \(error.reason); specify a file that contains only the \(what)", .data)
        }
        // The group root reads everything anyway, and systemd's credentials are open to it.
        guard given.mode & (given.group == 0 ? 0o037 : 0o077) == 0 else {
            throw StartError(
                "the \(what) file \(file) is accessible to other users (mode \(String(given.mode, radix: 8))); "
                    + "if the file holds the \(what), run: chmod 600 \(file) (on FAT, mount it with umask=077)",
                .permission)
        }
        return given
    }
}
