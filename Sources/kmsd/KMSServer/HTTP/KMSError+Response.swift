package import Hummingbird
package import KMSStore

extension KMSError: HTTPResponseError {
    package func response(from request: Request, context: some RequestContext) throws -> Response {
        var headers: HTTPFields = [.contentType: "text/plain; charset=utf-8"]
        if status == .tooManyRequests || status == .serviceUnavailable { headers[.retryAfter] = "\(retryAfter ?? 1)" }
        if status == .unauthorized { headers[.wwwAuthenticate] = "Basic realm=\"kmsd\", Bearer" }
        return Response(status: status, headers: headers, body: .init(byteBuffer: ByteBuffer(string: message)))
    }
}
