// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSFleet

extension AdminClient {
    package func lastBackup() throws -> LastBackup? {
        guard try isKmsd() else { return nil }
        do {
            return try get("/sys/v1/backup", doing: "reading the last backup's time", as: LastBackup.self)
        } catch let failure as CommandFailure where failure.code == .notFound || failure.code == .refused {
            // A reverse proxy may block the route.
            return nil
        }
    }
}
