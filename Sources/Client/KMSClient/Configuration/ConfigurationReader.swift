internal import KMSConfiguration
internal import KMSSupport

/// Reads a configuration file and checks every key and type against `ConfigurationKeys`; what the values mean is for
/// `SlotRules` and `LogRules`, once the environment has been heard.
struct ConfigurationReader {
    private let file: GivenFile
    private let root: ConfigurationDocument.Table
    private(set) var warnings: [String] = []

    /// The provider's MAX_SLOTS is the same.
    private static var maxSlots: Int { 256 }

    init(_ file: GivenFile) throws(ConfigurationError) {
        self.file = file
        guard !file.isWorldWritable else {
            throw ConfigurationError(
                "\(file.path): every user of this machine can change the configuration file; chmod o-w it", .permission)
        }
        do throws(ConfigurationDocument.SyntaxError) {
            root = try ConfigurationDocument(file).root
        } catch {
            throw ConfigurationError(
                (error.line > 0 ? "\(file.path):\(error.line)" : file.path) + ": \(error.reason); \(error.remedy)")
        }
    }

    mutating func layers() throws(ConfigurationError) -> ConfigurationLayers {
        let known = ConfigurationKeys.slot + ConfigurationKeys.vendor
        var layers = ConfigurationLayers()
        layers.top = try entries(root, known, tables: ConfigurationKeys.tables, place: "the configuration file")
        layers.log = try log()
        guard let entry = root["slot"] else { return layers }
        guard case .tables(let tables) = entry.value, !tables.isEmpty else {
            throw error(entry.line, "slot must be written as [[slot]], once per slot")
        }
        guard tables.count <= Self.maxSlots else {
            throw error(
                tables[Self.maxSlots].line, "more than \(Self.maxSlots) slots are not supported; split the file")
        }
        layers.slots = []
        for table in tables {
            let entries = try entries(table, ConfigurationKeys.slot, place: "[[slot]]")
            layers.slots.append(ConfigurationLayers.Slot(origin: place(of: table.line), entries: entries))
        }
        return layers
    }

    private mutating func log() throws(ConfigurationError) -> [String: ConfigurationEntry] {
        guard let entry = root["log"] else { return [:] }
        guard case .table(let table) = entry.value else {
            throw error(entry.line, "log must be a table, not \(entry.value.name)")
        }
        if let file = table["file"], case .table(let inner) = file.value {
            _ = try entries(inner, ConfigurationKeys.logFile, place: "[log.file]")
            guard inner["path"] != nil else { throw error(file.line, "file needs path = \"/absolute/path\"") }
        }
        return try entries(table, ConfigurationKeys.log, place: "[log]")
    }

    // MARK: - Keys and types

    private mutating func entries<Target>(
        _ table: ConfigurationDocument.Table, _ keys: [ConfigurationKey<Target>], tables: [String] = [], place: String
    ) throws(ConfigurationError) -> [String: ConfigurationEntry] {
        var entries: [String: ConfigurationEntry] = [:]
        for entry in Self.flattened(table.entries, keys.map(\.name)) where !tables.contains(entry.key) {
            guard let key = keys.first(where: { $0.name == entry.key }) else {
                throw error(
                    entry.line,
                    "unknown key \"\(Redaction.value(entry.key))\" in \(place); known keys: "
                        + (keys.filter { !$0.isIgnored }.map(\.name) + tables).joined(separator: ", "))
            }
            if let problem = key.problem(entry.value) { throw error(entry.line, problem) }
            if case .ignored(let reason) = key.kind {
                warnings.append("\(self.place(of: entry.line)): \(key.name) has no effect: \(reason)")
            } else {
                entries[key.name] = ConfigurationEntry(entry, in: file)
            }
        }
        if let both = table["endpoints"], table["api_endpoint"] != nil {
            throw error(both.line, "api_endpoint and endpoints are mutually exclusive; keep one")
        }
        return entries
    }

    /// Replaces each table that holds known keys, such as `a` for `a.b`, by its entries under their dotted names.
    private static func flattened(_ entries: [ConfigurationDocument.Entry], _ known: [String])
        -> [ConfigurationDocument.Entry]
    {
        entries.flatMap { entry in
            let prefix = entry.key + "."
            guard case .table(var inner) = entry.value, known.contains(where: { $0.hasPrefix(prefix) }) else {
                return [entry]
            }
            for index in inner.entries.indices { inner.entries[index].key = prefix + inner.entries[index].key }
            return flattened(inner.entries, known)
        }
    }

    private func error(_ line: Int, _ message: String) -> ConfigurationError {
        ConfigurationError("\(place(of: line)): \(message)")
    }

    private func place(of line: Int) -> String { line > 0 ? "\(file.path):\(line)" : file.path }
}
