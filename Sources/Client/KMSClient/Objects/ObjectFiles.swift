// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import Glibc
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// The files of `object_dir`: one for each key or certificate. They contain nothing secret.
struct ObjectFiles: Sendable {
    struct Record: Codable {
        var id: String
        /// Part of the file's name, because a new key or another KMS can have the same ID.
        var publicKey: Data?
        /// Set for a certificate or a lone public key, which only this file has.
        var type: String?
        var value: Data?
        var attributes: [String: Data]
    }

    let folder: String
    let context: LibraryContext
    /// The files that the log has named.
    let damaged: Locked<Set<String>> = Locked([])

    private static var suffix: String { ".object.json" }

    func name(for bytes: [UInt8]) throws(BackendError) -> String {
        guard let hash = try? Digest.hash(bytes, .sha256, in: context) else {
            throw BackendError(.noMemory, "OpenSSL is out of memory")
        }
        return Hex.text(hash.prefix(16))
    }

    private func path(_ id: String, _ publicKey: Data?) throws(BackendError) -> String {
        "\(folder)/\(try name(for: Array(id.utf8) + (publicKey ?? Data())))\(Self.suffix)"
    }

    func record(_ key: KeyID, publicKey: [UInt8]? = nil) throws(BackendError) -> Record? {
        read(try path(key.text, publicKey.map { Data($0) }))
    }

    func all() throws(BackendError) -> [Record] {
        do {
            return try GivenFile.names(inFolder: folder).filter { $0.hasSuffix(Self.suffix) }.sorted().compactMap {
                read("\(folder)/\($0)")
            }
        } catch {
            throw failure(error.reason)
        }
    }

    /// A damaged file must not hide the other objects.
    private func read(_ path: String) -> Record? {
        do {
            return try JSONDecoder().decode(Record.self, from: Data(GivenFile(path: path, limit: 4 << 20).bytes))
        } catch {
            let failure = error as? GivenFile.Failure
            if failure?.code != ENOENT, damaged.withLock({ $0.insert(path).inserted }) {
                Log.error(
                    "\(path) is ignored: \(failure?.reason ?? WireJSON.describe(error)); restore it from a backup")
            }
            return nil
        }
    }

    func checkWritable() throws(BackendError) {
        guard faccessat(AT_FDCWD, folder, W_OK | X_OK, AT_EACCESS) == 0 else { throw failure() }
    }

    func write(_ record: Record) throws(BackendError) {
        let bytes = try WireJSON.encode(record)
        guard var file = AtomicFile(try path(record.id, record.publicKey)), fchmod(file.descriptor, 0o644) == 0,
            writeAll(bytes, to: file.descriptor), file.commit()
        else { throw failure() }
        let directory = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        if directory >= 0 { _ = (fsync(directory), close(directory)) }
    }

    func remove(_ record: Record) throws(BackendError) {
        guard unlink(try path(record.id, record.publicKey)) == 0 || errno == ENOENT else { throw failure() }
    }

    private func failure(_ reason: String = String(cString: strerror(errno))) -> BackendError {
        BackendError(
            .forbidden, "object_dir \(folder): \(reason)",
            remedy: "Let user ID \(geteuid()) read and write the directory.")
    }
}
