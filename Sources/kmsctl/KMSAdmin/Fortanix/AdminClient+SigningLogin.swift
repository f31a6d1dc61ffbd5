// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI

extension AdminClient {
    /// In DSM, neither users nor administrative apps perform cryptographic operations.
    package func requireSigningLogin(remedy: String) throws {
        guard try !isKmsd(), try isAdministrator() else { return }
        throw CommandFailure(
            .refused, "this command signs, and Fortanix DSM lets only an ordinary app sign; nothing was changed",
            remedy: remedy)
    }

    private func isAdministrator() throws -> Bool {
        guard let appID else { return true }
        do {
            return try get("/sys/v1/apps/\(Self.escaped(appID))", doing: "reading the app", as: App.self).role
                == "admin"
        } catch let failure as CommandFailure where failure.isRefusal || failure.code == .notFound {
            // An administrative app can read every app.
            return false
        }
    }
}
