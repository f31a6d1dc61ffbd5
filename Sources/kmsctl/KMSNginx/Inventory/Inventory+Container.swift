// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSServing

extension Inventory {
    /// The entries `KEY` and `KEY=CHAIN_FILE` of the image's variable.
    static func containerSites() throws -> [InstalledSite] {
        var seen: Set<String> = []
        let entries = Environment.value("KMS_NGINX_SITES")?.split { $0 == "," || $0.isWhitespace } ?? []
        return try entries.map { entry in
            let key = String(entry.prefix { $0 != "=" })
            let chainFile = entry.contains("=") ? String(entry.dropFirst(key.count + 1)) : nil
            let file = "\(ContainerStart.directory)/kms-\(key.fileName).pem"
            guard !key.fileName.isEmpty, chainFile != "" else {
                throw CommandFailure(
                    .input, "KMS_NGINX_SITES has an incomplete entry", remedy: "Write KEY or KEY=CHAIN_FILE.")
            }
            guard seen.insert(file).inserted else {
                throw CommandFailure(.input, "KMS_NGINX_SITES has two entries for \(file)", remedy: "Remove one.")
            }
            return InstalledSite(
                key.fileName, of: Site(key: key, store: ChainStore(file: chainFile)), origin: .container,
                certificateFile: file.realPath, keyFile: file.realPath)
        }
    }
}
