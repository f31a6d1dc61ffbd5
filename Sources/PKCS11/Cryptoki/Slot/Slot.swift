internal import CPKCS11
internal import KMSClient
internal import KMSSupport
internal import KMSTransport
internal import OpenSSLCrypto

/// A configured connection. It holds a token when it names an endpoint.
struct Slot: Sendable {
    let id: CK_SLOT_ID
    let label: String
    let endpoint: String?
    let token: Token?
    /// Whether the KMS was there when C_WaitForSlotEvent last looked. Nothing else changes it: an operation that fails
    /// must not make a host drop the slot.
    let presence = Locked(true)
    let counters = Counters()

    var isTokenPresent: Bool { token != nil && presence.withLock { $0 } }

    /// - Throws: CKR_GENERAL_ERROR for a configuration that cannot work, after a line in the log.
    init(
        id: CK_SLOT_ID, settings: Configuration.Slot, log: LogSettings, context: LibraryContext,
        fallback target: Token?, lastHang: Locked<UInt64?>, owners: CredentialOwners
    ) throws(CKError) {
        self.id = id
        label = settings.label
        endpoint = settings.endpoints.first
        guard let endpoint else {
            Log.warning("slot \(id) has no endpoint, so its token is not present: \(settings.endpointRemedy)")
            token = nil
            return
        }
        let connection: Connection
        do throws(TransportError) {
            connection = try Connection(settings, counters: counters, log: log)
        } catch {
            Log.error("slot \(id): \(error.message)")
            throw CKError(CKR_GENERAL_ERROR)
        }
        let fallback = target.map { [counters] in Fallback(of: settings, connection.backend, to: $0, counters: counters)
        }
        token = Token(
            slotID: id, settings: settings, endpoint: endpoint, backend: connection.backend, context: context,
            fallback: fallback, transport: connection.transport, lastHang: lastHang, owners: owners)
    }

    var info: CK_SLOT_INFO {
        var info = CK_SLOT_INFO()
        fill(&info.slotDescription, with: endpoint ?? "no endpoint configured")
        fill(&info.manufacturerID, with: Product.manufacturer)
        info.flags = CKF_REMOVABLE_DEVICE | CKF_HW_SLOT | (isTokenPresent ? CKF_TOKEN_PRESENT : 0)
        info.hardwareVersion = CK_VERSION(major: 0, minor: 0)
        info.firmwareVersion = Product.version
        return info
    }
}
