import KMSSupport

/// A file that the user named; `-` is standard input.
package enum InputFile {
    package static func read(_ path: String, what: String, limit: Int = 1 << 20) throws -> GivenFile {
        do {
            return path == "-"
                ? try GivenFile.standardInput(limit: limit) : try GivenFile(path: path, limit: limit, pipes: .patient)
        } catch {
            throw CommandFailure(
                .input, "cannot read \(what) \(Redaction.path(path)): \(error.reason)",
                remedy: error.code == 0 ? "Specify the correct file." : "Check the path and its permissions.")
        }
    }

    /// A file of text, such as JSON, in plain UTF-8.
    package static func text(_ path: String, what: String) throws -> [UInt8] {
        let file = try read(path, what: what)
        do {
            return try file.text().withBytes { Array($0) }
        } catch {
            throw CommandFailure(.input, "\(path) \(error.reason)")
        }
    }
}
