// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSServing
import KMSSupport

extension ServiceChange {
    /// Stores the operator's credentials after a test. Without one, it refuses a new service that would reach further keys.
    func installCredentials(
        _ request: ServiceRequest, of service: Service, isNew: Bool, in transaction: FileTransaction
    ) throws {
        machine.settings = try MachineSettings(options)
        let observer = Observer(machine)
        let settings = try SharedSettings.load()
        let slots = settings.slots(startingAt: service.slot)
        let files = try credentialFiles(request.credentialFiles, among: slots)
        let keys =
            (machine.installations.filter { $0.server.label == service.program }.compactMap(\.key) + [service.key])
            .unique
        let state = try ProgramState.load(service.program, beside: root)
        for slot in slots where isNew || files[slot.label] != nil {
            let stored = slot.ownFile(in: service.folder)
            let view = observer.slot(labeled: slot.label)
            var own = try files[slot.label].map { try OwnCredential(of: slot, file: $0) }
            if own == nil, PrivateFile.exists(stored) { own = try OwnCredential(of: slot, in: service.folder) }
            let fits = !ServiceScope(id: "", service: service.program, keys: keys).isTooLarge
            if own == nil, fits, try (view?.kms() as? AdminClient)?.isKmsd() == true { continue }
            let further = try ProgramCredentials.furtherKeys(
                besides: Set(keys), view, among: machine.installations, slot)
            let advice = slot.advice(for: service, keys: keys, besides: further)
            guard let own else {
                if case .shared(let known)? = state.credentials[slot.fileName]?.source, !known.isEmpty { continue }
                guard !further.isEmpty else { continue }
                throw CommandFailure(
                    .refused, "\(service.program) was not added", remedy: advice.joined(separator: " "))
            }
            do {
                try own.check(keys: keys, others: further, settings, options)
            } catch {
                throw CommandFailure(
                    .refused, "the credential does not suit \(service.program): \(CommandFailure(error).message)",
                    remedy: advice.dropFirst().joined(separator: " "))
            }
            for folder in [service.root, service.folder] { try transaction.makeDirectory(folder) }
            try transaction.write(own.content.withBytes(Array.init), to: stored, mode: 0o600)
        }
    }

    /// By the slot's label. A credential goes only to the KMS that the operator has named for it.
    private func credentialFiles(_ arguments: [String], among slots: [SharedSettings.Slot]) throws -> [String: String] {
        var files: [String: String] = [:]
        for argument in arguments {
            let named = slots.first { argument.hasPrefix($0.label + "=") }
            guard let label = (named ?? slots.first)?.label, files[label] == nil else {
                throw CommandFailure(
                    .input, "--credential-file is given twice for one slot", remedy: "For a fallback, write SLOT=FILE.")
            }
            files[label] = named == nil ? argument : String(argument.dropFirst(label.count + 1))
        }
        return files
    }
}
