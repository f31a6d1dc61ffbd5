// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSModel

extension AdminClient {
    private struct BackupResponse: Decodable {
        let startedAt: Timestamp?

        enum CodingKeys: String, CodingKey { case startedAt = "started_at" }
    }

    package func lastBackup() throws -> Timestamp? {
        guard try isKmsd() else { return nil }
        do {
            return try get("/sys/v1/backup", doing: "reading the last backup's time", as: BackupResponse.self).startedAt
        } catch let failure as CommandFailure where failure.code == .notFound || failure.code == .refused {
            // An older kmsd lacks the route, and a reverse proxy may block it.
            return nil
        }
    }
}
