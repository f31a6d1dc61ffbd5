// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSSupport

/// The folder `accounts` of the state directory.
///
/// lego stores an account in `HOST/EMAIL`, but one host can have several ACME directories. The first keeps that place,
/// and each other gets a store of its own, `kmsctl-DIGEST/HOST/EMAIL`. `kmsctl-imported` has the keys of other clients.
package struct LegoAccounts {
    private struct AccountFile: Decodable {
        struct Registration: Decodable {
            /// The account's URL in lego 4 and in lego 5.
            let uri: String?, accountURL: String?
        }
        let registration: Registration?

        static func url(in bytes: [UInt8]) -> String? {
            let registration = (try? JSONDecoder().decode(Self.self, from: Data(bytes)))?.registration
            return registration?.uri ?? registration?.accountURL
        }
    }

    private let root: String

    /// This file of an account has the URL of the directory at which kmsctl has registered it.
    private static var directoryFile: String { "/kmsctl-directory" }

    package init(state: String) { root = Target.absolute(state) + "/accounts" }

    package func importedKey(_ id: String) -> String { "\(root)/kmsctl-imported/\(id).key" }

    /// The folders of all accounts that lego has created.
    var folders: [String] {
        let (stores, hosts) = (Self.paths(in: root).filter(isOwn), Self.paths(in: root).filter { !isOwn($0) })
        return (hosts + stores.flatMap(Self.paths)).flatMap(Self.paths)
    }

    package static func keys(in folder: String) -> [String] { paths(in: folder).filter { $0.hasSuffix(".key") } }

    /// The URL of the account with which lego has just run in this directory; nil if the CA has not confirmed one.
    static func accountURL(for options: LegoOptions, in directory: String) -> String? {
        let file = try? GivenFile(path: "\(directory)/\(accountFile(for: options))")
        guard let url = AccountFile.url(in: file?.bytes ?? []), url.hasPrefix("https://") else { return nil }
        return url
    }

    /// The path below lego's directory.
    static func accountFile(for options: LegoOptions) -> String {
        "accounts/\(options.accountFolder ?? "")/account.json"
    }

    /// The folder of lego's own account for these options.
    package func folder(for options: LegoOptions) throws -> String? {
        try options.accountFolder.map { try "\(store(for: options))/\($0)" }
    }

    /// lego 5 saves an account before it registers it, and later only looks it up. Returns whether there was such a one.
    func discardUnregistered(for options: LegoOptions) throws -> Bool {
        guard let folder = try folder(for: options), let file = try? GivenFile(path: folder + "/account.json"),
            let account = try? JSONDecoder().decode(AccountFile.self, from: Data(file.bytes)),
            account.registration?.uri ?? account.registration?.accountURL ?? "" == ""
        else { return false }
        return (Self.keys(in: folder) + [folder + "/account.json"]).allSatisfy { unlink($0) == 0 }
    }

    /// Runs `body` while `directory/accounts` leads to the store for these options.
    func withStore<Value>(for options: LegoOptions, in directory: String, _ body: () throws -> Value) throws -> Value {
        let store = try store(for: options)
        try PrivateFile.makeFolder(of: store + "/.")
        guard symlink(store, directory + "/accounts") == 0 else { throw PrivateFile.failure(directory) }
        defer { unlink(directory + "/accounts") }
        guard let folder = options.accountFolder.map({ "\(store)/\($0)" }), !Path.isTaken(folder + "/account.json")
        else { return try body() }
        defer {
            // Without this file, the account's URL shows its directory.
            try? PrivateFile.replace(folder + Self.directoryFile, with: Array(options.server.utf8), mode: 0o600)
        }
        return try body()
    }

    /// Runs `body` while `directory/accounts` has only this account, in the layout of this version of lego.
    ///
    /// The account has no registration, so lego looks it up by its key. That needs no external account binding.
    ///
    /// - Parameter isNew: whether lego gets only the key.
    func withImported<Value>(
        _ account: ACMEAccount, for options: LegoOptions, version: Int, isNew: Bool = false, in directory: String,
        _ body: () throws -> Value
    ) throws -> Value {
        let folder = "\(directory)/accounts/\(options.accountFolder ?? "")"
        let key = folder + (version < 5 ? "/keys/" : "/") + options.accountName + ".key"
        defer { try? FileManager.default.removeItem(atPath: directory + "/accounts") }
        try PrivateFile.makeFolder(of: key)
        try account.writeKey(to: key)
        guard !isNew else { return try body() }
        let members = [
            "id": options.accountName, "email": options.email ?? "", "keyType": account.keyType,
            "server": options.server,
        ]
        try PrivateFile.write(Array(JSONEncoder().encode(members)), to: folder + "/account.json")
        return try body()
    }

    private func store(for options: LegoOptions) throws -> String {
        guard let folder = options.accountFolder else { return root }
        let own = try "\(root)/kmsctl-\(RenewalState.digest([options.server]).prefix(16))"
        let needsOwn = Path.isTaken("\(own)/\(folder)") || Self.isForeign("\(root)/\(folder)", to: options.server)
        return needsOwn ? own : root
    }

    /// Whether the folder has an account of another ACME directory.
    private static func isForeign(_ folder: String, to server: String) -> Bool {
        guard let file = try? GivenFile(path: folder + "/account.json") else { return false }
        if let recorded = try? GivenFile(path: folder + directoryFile) { return recorded.bytes != Array(server.utf8) }
        // An earlier release or lego itself has registered it. It stays in use unless its URL is clearly elsewhere.
        let account = (AccountFile.url(in: file.bytes) ?? "").split(separator: "/").dropFirst(2)
        let directory = server.split(separator: "/").dropFirst(2)
        guard account.dropLast().last == "account", directory.last == "directory" else { return false }
        return zip(account.dropLast(2), directory.dropLast()).contains { $0 != $1 }
    }

    private func isOwn(_ path: String) -> Bool {
        let name = path.dropFirst(root.count + 1)
        return name.hasPrefix("kmsctl-") && !name.contains(".")
    }

    private static func paths(in folder: String) -> [String] {
        ((try? GivenFile.names(inFolder: folder)) ?? []).map { "\(folder)/\($0)" }
    }
}
