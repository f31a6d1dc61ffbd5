// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSSupport

/// The fallback slot that a server file adds at the end of the module's configuration.
package struct FallbackSettings {
    package let file: ServerFile

    package init(file: ServerFile) { self.file = file }

    package static var label: String { "fallback" }

    private static var keyFile: String { Path.parent(of: ModuleSettings.path) + "/fallback-api-key" }
    private static var caFile: String { Path.parent(of: ModuleSettings.path) + "/fallback-ca.pem" }
    /// The first table takes all of its other settings from the top of the file.
    private static var head: String {
        """

        # Added by `kmsctl nginx adopt --fallback`.
        [[slot]]
        fallback = "\(label)"
        [[slot]]
        label = "\(label)"

        """
    }
    private static var keyLine: String { "api_key = \(ServerFile.quoted("file:" + keyFile))\n" }
    private static var content: [UInt8] { (try? GivenFile(path: ModuleSettings.path).bytes) ?? [] }

    package static var isInstalled: Bool { removing(from: content) != content }

    /// Whether the configuration has one slot, apart from this fallback.
    static func isOnlyOtherSlot(in configuration: Configuration) -> Bool {
        configuration.slots.count == (isInstalled ? 2 : 1)
    }

    package static func removing(from bytes: [UInt8]) -> [UInt8] {
        guard let start = bytes.firstRange(of: head.utf8)?.lowerBound,
            let end = bytes[start...].firstRange(of: keyLine.utf8)?.upperBound
        else { return bytes }
        return Array(bytes[..<start] + bytes[end...])
    }

    package static func remove(in transaction: FileTransaction) throws {
        try transaction.write(removing(from: content), to: ModuleSettings.path)
    }

    package static func removeFiles() throws {
        for path in [keyFile, caFile] { _ = try PrivateFile.remove(path) }
    }

    /// Fails if the operator has other slots, or files with its names.
    package func check(_ configuration: Configuration) throws {
        guard Self.isOnlyOtherSlot(in: configuration), Target.absolute(configuration.source) == ModuleSettings.path
        else {
            throw CommandFailure(
                .input, "\(configuration.source) has slots that kmsctl did not write",
                remedy: "Add the fallback there yourself: see failover.md.")
        }
        guard !Self.isInstalled else { return }
        let hasOwnFiles: Bool = (try? APIKey.credential(inFile: Self.keyFile)) == file.apiKey
        if !hasOwnFiles, let taken = [Self.keyFile, Self.caFile].first(where: Path.isTaken) {
            throw CommandFailure(.input, "\(taken) exists", remedy: "If nothing uses it, move it away.")
        }
    }

    package func install(in transaction: FileTransaction) throws {
        var lines: [String] = file.settings
        // A slot would otherwise inherit the backend and the trust of the first one.
        if !file.connection.isCluster { lines.append("backend = \"\(Configuration.Slot().backend)\"") }
        if file.authorities == nil { lines.append("ca_certs_system = true") }
        try ModuleSettings.replaceCredential(in: Self.keyFile, by: file.apiKey, transaction)
        if let pem = file.authorities {
            try transaction.write(pem, to: Self.caFile)
            lines.append("ca_certs_file = \(ServerFile.quoted(Self.caFile))")
        }
        let text: String = Self.head + lines.map { $0 + "\n" }.joined() + Self.keyLine
        try transaction.write(Self.removing(from: Self.content) + text.utf8, to: ModuleSettings.path)
    }
}
