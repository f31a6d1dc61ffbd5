// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSBackend
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport

// Reports key references whose key is gone or may not sign. It reports nothing about the others.

extension Diagnosis {
    /// - Parameter isComplete: `keys` are all keys of the slot.
    mutating func checkReferences(
        against keys: [KeyDescription], isComplete: Bool, of target: Target, _ backend: any Backend
    ) {
        let slot = target.slot
        for file in references where file.token.map({ $0 == slot.label }) ?? (target.configuredSlotCount == 1) {
            var candidates = keys
            var cause: CommandFailure?
            let isVersion = backend.capabilities.contains(.versionIDs) && !backend.lists(label: file.name)
            // A key reference needs no entry in the keys setting.
            let isUnlisted = !slot.keys.isEmpty && !slot.keys.map(backend.shortName).contains(file.name)
            if isUnlisted || (slot.keys.isEmpty && (!isComplete || !backend.lists(label: file.name))),
                !keys.contains(where: { file.names($0) && (!isVersion || file.hasName(of: $0)) })
            {
                do throws(BackendError) {
                    candidates = try backend.keys(named: file.name, deadline: slot.deadline)
                } catch {
                    candidates = []
                    if error.cause != nil || error.isOutage { cause = CommandFailure(error, slot, remedy: \.unseenKey) }
                }
            }
            guard var failure = cause ?? Self.problem(file, candidates, isComplete: isComplete, slot) else { continue }
            failure.message = "\(file.path): \(failure.message)"
            fail(.signature, slot: slot.label, subject: file.path, failure)
        }
    }

    private static func problem(
        _ file: ReferenceFile, _ keys: [KeyDescription], isComplete: Bool, _ slot: Configuration.Slot
    ) -> CommandFailure? {
        let rewrite = "regenerate the file with `kmsctl key reference`, and use a certificate for that key."
        guard file.isReadableByOpenSSL else {
            return CommandFailure(
                .input, "OpenSSL cannot read it, because its lines are indented, joined, or end with CR",
                remedy: "Regenerate the file with `kmsctl key reference`.")
        }
        let found = keys.filter(file.names)
        // A reference to a disabled version does not follow to another one.
        if let own = found.first(where: { $0.id.text == file.name }) {
            var obstacle = own.obstacleToSigning(in: slot)
            obstacle?.remedy?.append(" Or \(rewrite)")
            return obstacle
        }
        if let key = found.first { return found.contains(where: \.signs) ? nil : key.obstacleToSigning(in: slot) }
        guard isComplete else { return nil }
        guard keys.contains(where: file.hasName) else {
            return CommandFailure(
                .notFound, "the app sees no key \"\(file.name)\" with this public key",
                remedy: "\(slot.remedies.unseenKey) If the key was deleted or retired, \(rewrite)")
        }
        return CommandFailure(
            .notFound, "\"\(file.name)\" is now a different key, and the app does not see the old one",
            remedy: (slot.keys.isEmpty ? "Restore the old key" : "Add the old key to the keys setting")
                + ", or \(rewrite)")
    }
}
