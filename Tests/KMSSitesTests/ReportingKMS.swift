// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSBackend
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport
import OpenSSLCrypto
import TestSupport

/// A `MemoryKMS` that also keeps reports, and notes the requests that leave no trace in it.
final class ReportingKMS: KeyManager {
    let memory: MemoryKMS
    var refusesToSign = false
    /// What the web servers have reported; nil for a KMS without reports.
    var servers: [FleetTable.Server]?
    var servings: [FleetTable.Serving]?
    var renewer: (any RenewerEntry)?
    private(set) var keyRequests: [SobjectRequest] = []
    private(set) var reports: [ServerReport] = []
    private(set) var rotationsWithoutExport = 0

    init(_ memory: MemoryKMS) { self.memory = memory }

    func renewerEntry(ofGroup name: String) throws -> (any RenewerEntry)? { renewer }
    func send(_ report: ServerReport) { reports.append(report) }
    func reportedServers(ofGroup id: String?) -> [FleetTable.Server]? { servers }
    func servings(ofKey name: String) -> [FleetTable.Serving]? { servings }

    func rotate(key name: String, to type: TLSKeyType?, keepsExport: Bool) throws -> Sobject {
        if !keepsExport { rotationsWithoutExport += 1 }
        return try base.rotate(key: name, to: type, keepsExport: keepsExport)
    }

    func sign(_ input: [UInt8], with algorithm: SigningAlgorithm, key: Sobject) throws -> [UInt8] {
        guard !refusesToSign else { throw CommandFailure(.refused, "the app lacks SIGN") }
        return try base.sign(input, with: algorithm, key: key)
    }

    /// The key has a second name, under which it has no chain.
    func key(_ name: String) throws -> Sobject {
        guard name.hasPrefix("www") || ["disk-example-com", "own"].contains(name) else {
            throw CommandFailure(.notFound, "there is no such key")
        }
        return try base.key(name)
    }

    func request(_ material: SobjectRequest, group: String?) -> SobjectRequest { material }

    func generate(_ request: SobjectRequest) throws -> Sobject {
        keyRequests.append(request)
        throw CommandFailure(.refused, "there is room for only one key")
    }

    // MARK: Forwarded requests

    private var base: any KeyManager { memory }
    var isShared = false
    var chainFolder: ChainFolder?
    var isAtFallbackNode: Bool { base.isAtFallbackNode }
    var hasVersionIDs: Bool { base.hasVersionIDs }
    var hasPagedInventory: Bool { base.hasPagedInventory }
    var hasFixedAlgorithms: Bool { base.hasFixedAlgorithms }
    var remedies: Remedies { base.remedies }
    var chainRemedy: String { base.chainRemedy }

    func inventory() throws -> [Sobject] { try base.inventory() }
    func view(_ key: Sobject) -> KeyView { base.view(key) }
    func close() { base.close() }
    func certificateName(ofKey name: String) -> String? { base.certificateName(ofKey: name) }
    func checkRenewable(key: String, rotates: Bool) throws { try base.checkRenewable(key: key, rotates: rotates) }
    func chain(ofKey name: String) throws -> CertificateChain? { try base.chain(ofKey: name) }
    func chains(ofKey name: String) throws -> [CertificateChain] { try base.chains(ofKey: name) }
    func histories(ofKeys names: [String], among objects: [Sobject]) -> [String: KeyHistory] {
        base.histories(ofKeys: names, among: objects)
    }
    func retire(_ version: Sobject, at time: Int64) throws { try base.retire(version, at: time) }
    func plans(for change: KeyChange, keys: [String], allVersions: Bool) throws -> [KeyChangePlan] {
        try base.plans(for: change, keys: keys, allVersions: allVersions)
    }
    func apply(_ change: KeyChange, to key: KeyTarget) throws -> Sobject? { try base.apply(change, to: key) }

    func store(certificate: SobjectRequest, replacing: Bool) throws -> Sobject {
        try base.store(certificate: certificate, replacing: replacing)
    }
    func version(ofKey name: String, for chain: CertificateChain) throws -> Sobject? {
        try base.version(ofKey: name, for: chain)
    }

    private struct Unsupported: Error {}

    func create(_: SobjectRequest) throws -> Sobject { throw Unsupported() }
    func create(_: SobjectRequest, with: SobjectRequest) throws -> (key: Sobject, certificate: Sobject) {
        throw Unsupported()
    }
    func add(_: KeyOperations, to: Sobject) throws -> Sobject { throw Unsupported() }
    func recovery(ofKey name: String) -> KeyRecovery { .impossible }
    func deletionNotice(of: KeyTarget) throws -> String? { throw Unsupported() }
    func servedObject(_: String) throws -> Sobject { throw Unsupported() }
    func certificateObjects(_: String) throws -> [Sobject] { throw Unsupported() }
    func allCertificates() throws -> [Sobject] { throw Unsupported() }
    func sees(group: String?) throws -> Bool { throw Unsupported() }
    func export(_: SobjectDescriptor) throws -> Secret { throw Unsupported() }
}
