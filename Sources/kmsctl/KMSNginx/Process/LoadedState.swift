// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSClient
import KMSServing
import KMSSupport

/// What a running NGINX has loaded, as far as no handshake shows it.
///
/// The NGINX module writes a file of digests beside the PID file: first that of kms-pkcs11.conf, and then one for each
/// key (`NginxModule/ngx_kms_state.c`).
package final class LoadedState {
    private let configuration: NginxConfiguration
    private let process: NginxProcess
    /// Nil if they are unknown.
    private let digests: [ArraySlice<UInt8>]?
    private lazy var loadTime: Double? = process.workersStartTime
    private lazy var lacksDigests: Bool = {
        guard let digests else { return false }
        let named = configuration.keys.compactMap { KeySource($0, in: configuration).reference?.publicKey }
        return Set(digests.dropFirst()).count < Set(named).count + engineKeys.count
    }()

    /// What loads the KMS's keys in the running NGINX.
    private enum Loader {
        case ours
        case absent
        /// libp11 or pkcs11-provider, whose keys leave no digest, or a process whose libraries this user cannot list.
        case unknown
    }

    private lazy var loader: Loader = {
        let names = process.libraries.map(\.fileName)
        if names.isEmpty || names.contains(where: Self.otherLoaders.contains) { return .unknown }
        return hasOurLibrary ? .ours : .absent
    }()

    private lazy var hasOurLibrary: Bool = process.libraries.contains { $0.hasSuffix("kms_pkcs11.so") }

    private static var otherLoaders: Set<String> { ["pkcs11.so", "libpkcs11.so", "pkcs11prov.so"] }

    private var engineKeys: Set<String> {
        Set(configuration.keys.filter { EngineKey($0) != nil })
    }

    private static var digestSize: Int { 32 }

    /// Returns nil if NGINX is not running.
    package init?(_ configuration: NginxConfiguration) {
        guard let process = NginxProcess(configuration) else { return nil }
        self.configuration = configuration
        self.process = process
        let path = configuration.pidFile + ".kms"
        // The file outlives the NGINX module.
        if !configuration.hasKMSModule(in: NginxProgram()) {
            digests = nil
        } else if let bytes = try? GivenFile(path: path, limit: 64 << 20).bytes {
            digests = stride(from: 0, to: bytes.count, by: Self.digestSize).map { bytes[$0...].prefix(Self.digestSize) }
        } else {
            let hasNoReference = !PrivateFile.exists(path) && !configuration.kmsModules.isEmpty
            digests = hasNoReference ? [] : nil
        }
    }

    /// Whether NGINX read other settings at its start than the file has now.
    fileprivate func hasOtherSettings(than settings: SettingsDigest) -> Bool {
        guard let loaded = digests?.first else {
            guard digests == nil || !engineKeys.isEmpty else { return false }
            // Without the NGINX module, or with only libp11's keys, a change is visible only until the next reload.
            guard let file = settings.path, hasChanged(file) else { return false }
            return hasOurLibrary
        }
        guard let context = try? ToolContext.get() else { return false }
        return !loaded.elementsEqual(settings.current(in: context).bytes)
    }

    /// Whether a block got its key reference or URI after the last reload. Its old key file may still sign.
    ///
    /// The digests do not name their keys. So a key must be missing, and the block's file must have changed.
    func lacksKey(of site: NginxSite) -> Bool {
        let lines = configuration.directives("ssl_certificate_key", in: configuration.blocks[site.block])
        return lines.contains { line in
            guard hasChanged(line.file) else { return false }
            guard lacksDigests || loader == .absent else { return false }
            switch KeySource(line.value, in: configuration) {
            case .reference: return true
            case .named: return loader != .unknown
            default: return false
            }
        }
    }

    /// Whether the file was written after the last reload.
    package func hasChanged(_ file: String) -> Bool {
        var status = stat()
        guard let loadTime, stat(file, &status) == 0 else { return false }
        // A restored file can have an old modification time, but not an old change time.
        return status.st_ctim.seconds > loadTime
    }

    /// Whether the file was written after NGINX's start.
    func hasChangedSinceStart(_ file: String) -> Bool {
        var status = stat()
        guard let start = process.startTime, stat(file, &status) == 0 else { return false }
        return status.st_ctim.seconds > start
    }

    /// Unlike `hasChanged`, this ignores a new owner or mode, and misses a restored file.
    package func hasNewContent(_ file: String) -> Bool {
        var status = stat()
        guard let loadTime, stat(file, &status) == 0 else { return false }
        return min(status.st_mtim.seconds, status.st_ctim.seconds) > loadTime
    }
}

extension NginxConfiguration {
    /// Whether NGINX runs, and read other settings at its start than the module's file has now.
    package func runsWithOtherSettings(than settings: SettingsDigest) -> Bool {
        LoadedState(self)?.hasOtherSettings(than: settings) == true
    }
}
