internal import CForkSupport
internal import COpenSSL
internal import KMSSupport

/// What surrounds every use of libcurl inside somebody else's process.
///
/// - A private OSSL_LIB_CTX is the thread's default, so that TLS uses neither the host's openssl.cnf nor its engines and
///   providers, of which this module may be one.
/// - OpenSSL's error queue is left as the host had it: hosts log leftovers as their own.
/// - SIGPIPE is kept from the host.
/// - A request inside a request of the same thread is refused: it could only wait for itself.
enum CurlScope {
    static func run<Result, Failure: Error>(
        refusing refusal: @autoclosure () -> Failure, _ body: () throws(Failure) -> Result
    ) throws(Failure) -> Result {
        guard request_guard_enter() else { throw refusal() }
        defer { request_guard_leave() }
        guard let context = privateContext() else { throw refusal() }
        return try shielded(by: context, body)
    }

    /// For the end of connections, which may have to happen inside another request.
    static func cleanUp(_ body: () -> Void) {
        guard let context = privateContext() else { return }
        shielded(by: context, body)
    }

    private static func shielded<Result, Failure: Error>(
        by context: OpaquePointer, _ body: () throws(Failure) -> Result
    ) throws(Failure) -> Result {
        // The thread of tasks has no host, and other tasks come and go while `body` waits.
        if Gate.isTask {
            OSSL_LIB_CTX_set0_default(context)
            return try body()
        }
        var pipe = sigpipe_guard()
        let mayRaise = CurlLibrary.mayRaisePipe
        if mayRaise { sigpipe_guard_begin(&pipe) }
        let previous = OSSL_LIB_CTX_set0_default(context)
        let errors = HostErrors()
        defer {
            errors.restore()
            OSSL_LIB_CTX_set0_default(previous)
            if mayRaise { sigpipe_guard_end(&pipe) }
        }
        return try body()
    }

    /// One for the process and never freed: each thread that used a context keeps a random generator in it and visits
    /// it once more when it ends; OpenSSL 3.0 crashes there when the context is gone.
    private static func privateContext() -> OpaquePointer? {
        if let kept = process_library_context(nil) { return OpaquePointer(kept) }
        guard let new = OSSL_LIB_CTX_new() else { return nil }
        let kept = OpaquePointer(process_library_context(UnsafeMutableRawPointer(new)))
        if kept != new { OSSL_LIB_CTX_free(new) }
        return kept
    }
}
