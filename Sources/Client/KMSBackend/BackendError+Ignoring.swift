// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport

extension BackendError {
    /// Returns nil if `body` fails with one of these kinds.
    package static func ignoring<Result>(
        _ kinds: Kind..., body: () throws(BackendError) -> Result
    ) throws(BackendError) -> Result? {
        do throws(BackendError) {
            return try body()
        } catch {
            guard kinds.contains(error.kind) else { throw error }
            Log.info(error.message)
            return nil
        }
    }
}
