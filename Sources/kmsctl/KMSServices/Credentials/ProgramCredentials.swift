// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSServing
import KMSSupport

/// Gives a program a credential for each slot of its sites, which signs with no other keys.
struct ProgramCredentials {
    private typealias Credential = ProgramState.Credential
    private typealias Slot = SharedSettings.Slot

    private let server: ProgramServer
    private let settings: SharedSettings
    private let observer: Observer

    init(of server: ProgramServer, _ settings: SharedSettings, _ observer: Observer) {
        self.server = server
        self.settings = settings
        self.observer = observer
    }

    /// Updates the program's state, and returns the content of each credential's file by its path.
    func update() throws -> [String: Secret] {
        var credentials: [String: Credential] = [:]
        var contents: [String: Secret] = [:]
        for slot in settings.slots {
            let sites = server.installations.filter { site in
                settings.slots(startingAt: site.slot).contains { $0.number == slot.number }
            }
            guard !sites.isEmpty else { continue }
            let path = "\(server.folder)/\(slot.fileName)"
            let present = Secret.content(of: path)
            let (source, content) = try choose(for: sites, in: slot, present: present)
            var credential = Credential(source: source, slot: slot.label)
            credential.origin = slot.apiKey?.digest
            credential.content = content?.digest
            if let last = server.state.credentials[slot.fileName], content == present, source == last.source,
                source.isDerived
            {
                credential = last
            }
            noteExposure(of: slot, present: present, replacement: content)
            credentials[slot.fileName] = credential
            contents[path] = content
        }
        // Release 0.6.0 has copied every slot's credential.
        for slot in settings.slots where credentials[slot.fileName] == nil {
            noteExposure(of: slot, present: Secret.content(of: "\(server.folder)/\(slot.fileName)"), replacement: nil)
        }
        server.state.credentials = credentials
        server.state.exposed.formIntersection(settings.slots.compactMap { $0.apiKey?.digest })
        return contents
    }

    private func noteExposure(of slot: Slot, present: Secret?, replacement: Secret?) {
        guard let service = server.services.first, (try? service.account.user) != 0, let key = slot.apiKey else {
            return
        }
        let isInSettings = Secret.content(of: service.settingsFile)?.text.contains(key.text) == true
        // Only release 0.6.0 has given a copy to the user's group.
        let isLeaked = isInSettings || (present == key && (replacement != key || server.state.sites.isEmpty))
        guard isLeaked, let digest = key.digest, server.state.exposed.insert(digest).inserted else { return }
        Output.note(slot.exposure(to: service).sentence)
    }

    private func choose(for sites: [InstalledSite], in slot: Slot, present: Secret?) throws -> (
        Credential.Source, Secret?
    ) {
        if PrivateFile.exists(slot.ownFile(in: server.folder)) {
            return (.own, try OwnCredential(of: slot, in: server.folder).fileContent)
        }
        let last = server.state.credentials[slot.fileName]
        let view = observer.slot(labeled: slot.label)
        do {
            let keys = try keyNames(of: sites, view)
            if let issuer = try view?.kms() as? any ServiceCredentialIssuer,
                let derived = try derive(keys, from: issuer, slot, last: last, present: present)
            {
                return derived
            }
            let further = try Self.furtherKeys(besides: keys, view, among: observer.machine.installations, slot)
            // A program that has the machine's credential must keep it until it gets another.
            let hasShared =
                last.map { $0.source.isShared }
                ?? (server.state.sites.isEmpty && PrivateFile.exists(server.folder + "/kms-pkcs11.conf"))
            guard further.isEmpty || hasShared else { return (.lacking(furtherKeys: further), nil) }
            return (.shared(furtherKeys: further), slot.apiKey)
        } catch let failure as CommandFailure where failure.endsRun {
            // The sites report the outage, and the program keeps what it has.
            guard let last, last.content == present?.digest else { throw failure }
            return (last.source, last.source.isShared ? slot.apiKey : present)
        }
    }

    // MARK: Keys

    /// A chain can move its site to another key, and a fallback can have a key under another name.
    private func keyNames(of sites: [InstalledSite], _ view: SlotView?) throws -> Set<String> {
        var names = Set<String?>()
        for site in sites {
            let leader = site.service.flatMap { server.programs.leader($0.stem) }
            var chains = [site.certificateFile, leader?.certificateFile].compactMap { try? $0.map(observer.chain) }
            if let key = site.key, let store = site.store, let own = observer.slot(of: site) {
                let stored =
                    try? store.chainFile == nil
                    ? own.chain(of: key, installed: chains.first) : store.current(key, own.kms())
                chains += [stored].compactMap(\.self)
                names.insert(stored?.keyName)
            }
            names.insert(site.key)
            for case let file? in [site.keyFile, leader?.keyFile] {
                names.insert(
                    KeyFileKind.referenceURI(inFile: file).flatMap { ReferenceURI($0).keyName(expected: site.key) })
            }
            guard let view, view !== observer.slot(of: site) else { continue }
            for chain in chains { names.insert(try view.version(of: site.key ?? "", for: chain).map(view.kms().name)) }
        }
        return Set(names.compactMap(\.self))
    }

    /// The other keys with which the machine's credential signs. A cloud lists keys too that it may not use.
    static func furtherKeys(
        besides own: Set<String>, _ view: SlotView?, among sites: [InstalledSite], _ slot: SharedSettings.Slot
    ) throws -> [String] {
        var names = sites.filter { $0.isManaged && ($0.slot ?? slot.label) == slot.label }.compactMap(\.key)
        if let view, !slot.settings.usesCloudIAM, own.isSuperset(of: names) {
            let kms = try view.kms()
            do {
                names += try (view.objects() ?? kms.inventory()).filter { $0.isPrivateKey && $0.canSign }.map(kms.name)
            } catch let failure as CommandFailure where failure.isRefusal {
                // A policy can name single keys.
            }
        }
        return Array(Set(names).subtracting(own).sorted().prefix(16))
    }

    // MARK: kmsd

    /// Returns nil if this KMS derives none.
    private func derive(
        _ keys: Set<String>, from issuer: any ServiceCredentialIssuer, _ slot: Slot, last: Credential?, present: Secret?
    ) throws -> (Credential.Source, Secret?)? {
        func derive(id: String, _ keys: Set<String>) throws -> (Credential.Source, Secret?)? {
            let scope = ServiceScope(id: id, service: server.name.text, keys: keys.sorted())
            guard !scope.isTooLarge, let credential = try issuer.deriveCredential(for: scope) else { return nil }
            return (.derived(scope, host: ServerReport.hostName), credential)
        }
        if let last, case .derived(let old, ServerReport.hostName) = last.source {
            if let present, last.content == present.digest, last.origin == slot.apiKey?.digest,
                keys.isSubset(of: old.keys),
                try issuer.accepts(present)
            {
                return (last.source, present)
            }
            do {
                // With the same ID, the earlier credentials end when this one does.
                return try derive(id: old.id, keys.union(old.keys))
            } catch let failure as CommandFailure where failure.code == .refused {
                // That ID has ended.
            }
        }
        return try derive(id: UUID().uuidString.lowercased(), keys)
    }

    /// Ends the derived credentials that the program no longer has.
    func endRetired() throws {
        guard !server.state.owesReload, !server.state.endings.isEmpty else { return }
        defer { try? server.saveState() }
        try Self.end(&server.state, observer)
    }

    static func end(_ state: inout ProgramState, _ observer: Observer) throws {
        while let ending = state.endings.last {
            try (observer.slot(labeled: ending.slot)?.kms() as? any ServiceCredentialIssuer)?.endCredential(
                withID: ending.id)
            state.endings.removeLast()
        }
    }
}

extension ProgramState.Credential.Source {
    var isShared: Bool { if case .shared = self { true } else { false } }
    fileprivate var isDerived: Bool { if case .derived = self { true } else { false } }
}
