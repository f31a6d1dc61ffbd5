import CProcess
import Glibc
import Synchronization

package enum Environment {
    /// What the program was started with, its name first. `CommandLine` knows nothing where there is no /proc.
    package static var arguments: [String] {
        (0..<program_argument_count()).map { String(cString: program_argument($0)) }
    }

    /// nil when unset or empty.
    package static func value(_ name: String) -> String? {
        guard let text = getenv(name), text.pointee != 0 else { return nil }
        namesRead.withLock { _ = $0.insert(name) }
        return String(cString: text)
    }

    /// Whether this program has used the variable, for example as the credential `env:NAME`.
    static func wasRead(_ name: String) -> Bool { namesRead.withLock { $0.contains(name) } }

    private static let namesRead: Mutex<Set<String>> = Mutex([])

    /// Whether the terminal shows more than ASCII.
    package static var isUTF8: Bool {
        let locale = (value("LC_ALL") ?? value("LC_CTYPE") ?? value("LANG") ?? "").lowercased()
        return locale.hasSuffix("utf-8") || locale.hasSuffix("utf8")
    }
}
