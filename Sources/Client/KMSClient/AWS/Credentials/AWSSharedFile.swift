internal import KMSSupport

/// A shared `config` or `credentials` file of AWS's tools.
///
/// The syntax is that of Python's configparser, which botocore and the AWS CLI use. An invalid line is an error: skipping
/// it could hide a profile, and the module would then sign as the machine's role.
struct AWSSharedFile {
    struct Setting: Sendable {
        var value: String
        /// `FILE:LINE`
        let origin: String
        /// The indented settings below a key without a value.
        var nested: [String: Setting] = [:]
        /// `FILE:LINE` of an indented line below a key with a value. configparser appends that line to the value.
        var continuation: String?
    }

    struct Section {
        let header: String
        let origin: String
        var settings: [String: Setting] = [:]

        /// The header without quotation marks and extra spaces.
        var words: String { AWSSharedFile.words(header).joined(separator: " ") }
    }

    let path: String
    private(set) var sections: [Section] = []
    private(set) var isWorldReadable = false
    /// Why the file was not read; nil if it was.
    private(set) var absence: String?

    /// A file that does not exist has no sections, and neither has `/dev/null`.
    ///
    /// - Parameter isNamed: a variable names the file.
    init(path: String, isNamed: Bool) throws(ConfigurationError) {
        self.path = path
        guard path != "/dev/null" else { return }
        guard GivenFile.exists(path) else {
            absence = "not found"
            return
        }
        var file: GivenFile
        do throws(GivenFile.Failure) {
            file = try GivenFile(path: path)
        } catch {
            // A program that has dropped its privileges may still have root's HOME.
            guard isNamed || !error.isPermission else {
                absence = "not readable"
                return
            }
            throw ConfigurationError(
                "\(Redaction.path(path)): cannot read this AWS configuration file: \(error.reason)", error.kind)
        }
        defer { file.bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        isWorldReadable = file.isWorldReadable
        var text: [UInt8]
        do throws(GivenFile.Failure) {
            text = try file.text().withBytes { Array($0) }
        } catch {
            throw ConfigurationError("\(path) \(error.reason)")
        }
        defer { text.withUnsafeMutableBytes { Secret.wipe($0) } }
        sections = try AWSSharedFile.parse(text, path)
    }

    // MARK: Sections

    subscript(header: String) -> Section? { sections.first { $0.header == header } }

    /// The last section `[KIND NAME]`. `[default]` is short for `[profile default]`.
    func section(_ kind: String, _ name: String) -> Section? {
        sections.last { section in
            let header = section.header == "default" ? "profile default" : section.header
            let words = AWSSharedFile.words(header)
            return header.hasPrefix(kind) && words.count == 2 && words[1] == name
        }
    }

    /// A section that differs from `[header]` only in spaces and quotation marks.
    func section(resembling header: String) -> Section? {
        sections.first { $0.words == header }
    }

    /// The words of a header, split as a shell does. A header with an unclosed quotation has none.
    private static func words(_ header: String) -> [String] {
        var words: [String] = []
        var word: String?
        var quote: Character?
        var isEscaped = false
        for character in header {
            if isEscaped {
                word = (word ?? "") + String(character)
                isEscaped = false
            } else if character == "\\", quote == nil {
                isEscaped = true
            } else if character == quote {
                quote = nil
            } else if quote == nil, character == "\"" || character == "'" {
                quote = character
            } else if quote == nil, character.isWhitespace {
                if let word { words.append(word) }
                word = nil
            } else {
                word = (word ?? "") + String(character)
            }
        }
        return quote == nil ? words + (word.map { [$0] } ?? []) : []
    }

    // MARK: Syntax

    /// Whether a key was pasted from a shell's command, such as `export AWS_ACCESS_KEY_ID=…`.
    static func isShell(_ key: String) -> Bool {
        let words = key.lowercased().split(whereSeparator: \.isWhitespace)
        return words.count == 2 && (words[0] == "export" || words[0] == "set")
    }

    static var shellAdvice: String {
        "this line is a shell command, not a setting; write aws_access_key_id = … without export or quotation marks"
    }

    /// No error quotes a line, because any line may hold a secret.
    private static func parse(_ text: [UInt8], _ path: String) throws(ConfigurationError) -> [Section] {
        var sections: [Section] = []
        var headers: Set<String> = []
        var previous: (key: String, indentation: Int)?
        for (index, bytes) in text.split(separator: 0x0A, omittingEmptySubsequences: false).enumerated() {
            let raw = String(decoding: bytes, as: UTF8.self)
            let line = raw[...].trimmed
            guard let first = line.first, first != "#", first != ";" else { continue }
            let origin = "\(path):\(index + 1)"
            let indentation = raw.prefix(while: \.isWhitespace).count
            if let previous, indentation > previous.indentation {
                try sections[sections.count - 1].settings[previous.key]?.append(line, origin)
            } else if first == "[", let end = line.lastIndex(of: "]"), line[..<end].count > 1 {
                let header = String(line[..<end].dropFirst())
                guard headers.insert(header).inserted else {
                    throw ConfigurationError("\(origin): this section appears twice; merge the two")
                }
                sections.append(Section(header: header, origin: origin))
                previous = nil
            } else {
                guard let (key, value) = pair(line, separators: "=:") else {
                    throw ConfigurationError("\(origin): expected [section], key = value, or a comment with #")
                }
                guard !sections.isEmpty else {
                    let reason = isShell(key) ? shellAdvice + ", and" : "this setting is outside any section;"
                    throw ConfigurationError("\(origin): \(reason) add [default] above it")
                }
                let setting = Setting(value: value, origin: origin)
                if let other = sections[sections.count - 1].settings.updateValue(setting, forKey: key.lowercased()) {
                    throw ConfigurationError("\(origin): this key is already set at \(other.origin); keep one")
                }
                previous = (key.lowercased(), indentation)
            }
        }
        // configparser gives the settings of [DEFAULT], in capitals, to all other sections.
        let shared = sections.first { $0.header == "DEFAULT" }?.settings ?? [:]
        return sections.filter { $0.header != "DEFAULT" }.map { section in
            var section = section
            section.settings.merge(shared) { own, _ in own }
            return section
        }
    }

    fileprivate static func pair(_ line: String, separators: String) -> (key: String, value: String)? {
        guard let index = line.firstIndex(where: { separators.contains($0) }), index > line.startIndex else {
            return nil
        }
        return (line[..<index].trimmed, line[line.index(after: index)...].trimmed)
    }
}

extension AWSSharedFile.Setting {
    /// Adds a line that is indented further than this setting's key.
    fileprivate mutating func append(_ line: String, _ origin: String) throws(ConfigurationError) {
        guard value.isEmpty else {
            continuation = continuation ?? origin
            return
        }
        guard let (key, text) = AWSSharedFile.pair(line, separators: "=") else {
            throw ConfigurationError("\(origin): expected key = value; write each value on the same line as its key")
        }
        nested[key] = Self(value: text, origin: origin)
    }
}
