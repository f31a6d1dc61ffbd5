internal import CCurl
internal import KMSSupport

/// One connection to the endpoint: a driver, which keeps the connection between requests, and the CURL that uses it.
///
/// Used by one thread at a time, which took it out of the pool. A handle that a task created serves only tasks.
final class CurlHandle: @unchecked Sendable {
    // @unchecked: the pool gives a handle to one thread at a time.
    let driver: any TransferDriver
    let easy: UnsafeMutableRawPointer
    /// CURLOPT_CURLU: taken apart once, not for each request.
    let url: OpaquePointer
    /// CURLOPT_ERRORBUFFER.
    let errorText: UnsafeMutablePointer<CChar>
    /// CURLOPT_WRITEDATA and CURLOPT_HEADERDATA.
    let receiver: ResponseReceiver
    /// CURLOPT_OPENSOCKETDATA and CURLOPT_CLOSESOCKETDATA.
    let sockets: ConnectionSockets
    let headers: HeaderList
    // What the handle's options are now: a request is mostly like the one before. -1: not set yet.
    @exclusivity(unchecked) var path: String?
    @exclusivity(unchecked) var method: HTTPRequest.Method?
    @exclusivity(unchecked) var headerList: UnsafeMutablePointer<curl_slist>?
    @exclusivity(unchecked) private(set) var signer: RequestSigner?
    @exclusivity(unchecked) var isFresh = -1
    @exclusivity(unchecked) var timeout = -1
    @exclusivity(unchecked) var connectTimeout = -1
    @exclusivity(unchecked) var bodySize = -1
    /// When the last response arrived, on the clock of `Deadline.now`.
    @exclusivity(unchecked) var answeredAt: UInt64 = 0
    /// The driver still has the transfer of a request that needed no response.
    @exclusivity(unchecked) var hasUnreadResponse: Bool = false
    /// CURLOPT_RESOLVE.
    @exclusivity(unchecked) private var addresses: StringList?
    private let generation: UInt64
    private let settings: CurlSettings

    /// Inside `CurlScope`.
    init(_ settings: CurlSettings) throws(TransportError) {
        guard let easy = curl_easy_init() else { throw CurlHandle.outOfMemory }
        let driver: (any TransferDriver)? = Gate.isTask ? TaskDriver(easy) : ThreadDriver(easy)
        guard let driver, let url = curl_url() else {
            curl_easy_cleanup(easy)
            driver?.destroy()
            throw CurlHandle.outOfMemory
        }
        self.driver = driver
        self.easy = easy
        self.url = url
        self.settings = settings
        errorText = .allocate(capacity: Int(CURL_ERROR_SIZE))
        errorText.initialize(repeating: 0, count: Int(CURL_ERROR_SIZE))
        receiver = ResponseReceiver(limit: settings.options.maximumResponseBytes)
        sockets = ConnectionSockets(settings.sockets)
        headers = HeaderList(settings.headers)
        generation = Gate.generation
        try settings.apply(to: easy, errorText: errorText)
        let option = OptionSetter(easy: easy)
        try option.set(CURLOPT_CURLU, pointer: UnsafeRawPointer(url))
        for data in [CURLOPT_WRITEDATA, CURLOPT_HEADERDATA] {
            try option.set(data, pointer: Unmanaged.passUnretained(receiver).toOpaque())
        }
        let context = Unmanaged.passUnretained(sockets).toOpaque()
        try option.check(
            CCurl_setopt_sockets(easy, openSocketCallback, closeSocketCallback, context), CURLOPT_OPENSOCKETFUNCTION)
    }

    /// Inside `CurlScope`. In a child of the process that made it, the handle is abandoned: ending it properly would end
    /// the connection that the parent still uses. `SocketRegistry` has closed its socket.
    deinit {
        guard generation == Gate.generation else { return }
        curl_easy_cleanup(easy)
        curl_url_cleanup(url)
        driver.destroy()
        errorText.deallocate()
    }

    /// Whether the connection has answered within the last second, so that no server or firewall takes it for idle.
    func hasJustAnswered(now: UInt64) -> Bool { now &- answeredAt < 1_000_000_000 && sockets.isReusable(now: now) }

    /// Sets an option unless it has this value already.
    func set(_ option: CURLoption, _ value: Int, _ current: inout Int) throws(TransportError) {
        guard value != current else { return }
        current = -1
        try OptionSetter(easy: easy).set(option, value)
        current = value
    }

    /// - Parameter signer: of the next requests; nil: they are not signed.
    func setSigner(_ signer: RequestSigner?) throws(TransportError) {
        let option = OptionSetter(easy: easy)
        if let signer { try signer.apply(to: option) } else { try RequestSigner.remove(from: option) }
        self.signer = signer
    }

    func setURL(_ text: String) throws(TransportError) {
        let code = curl_url_set(url, CURLUPART_URL, text, UInt32(CURLU_PATH_AS_IS))
        guard code == CURLUE_OK else {
            throw TransportError(
                .refused, "libcurl rejected the URL: URL API error \(code.rawValue)", wasNeverSent: true)
        }
    }

    /// Before a connection is made: tells libcurl the addresses of the hosts that it leads to.
    func findAddresses(before deadline: Deadline) throws(TransportError) {
        guard !settings.lookups.isEmpty else { return }
        var entries: [String] = []
        for lookup in settings.lookups { entries.append(try lookup.entry(for: settings.address, before: deadline)) }
        let list = try StringList(entries)
        try OptionSetter(easy: easy).set(CURLOPT_RESOLVE, pointer: list.pointer)
        addresses = list
    }

    private static var outOfMemory: TransportError {
        TransportError(.refused, "libcurl cannot create a handle: out of memory", wasNeverSent: true)
    }
}
