// SPDX-License-Identifier: Apache-2.0
import KMSServer
import NIOCore
import NIOEmbedded
import NIOHTTP1
import Testing

/// The handlers that see a connection's requests before the router does.
struct FastPath {
    private let kms: TestKMS
    private let routes: [QuickRoutes.Route]
    var limits = Limits()

    init(_ kms: TestKMS) {
        self.kms = kms
        routes = Routes.table(for: kms.core).quick
    }

    /// The whole response to a POST under /crypto/v1, or nil if the request is left to the router.
    func post(_ path: String, _ body: String, _ app: TestKMS.TestApp) throws -> String? {
        let channel = EmbeddedChannel()
        defer { _ = try? channel.finish() }
        channel.remoteAddress = kms.clientAddress
        let handlers = QuickRoutes(routes, core: kms.core, limit: limits.requests).handlers(limits)
        try channel.pipeline.syncOperations.addHandlers([HTTPResponseEncoder()] + handlers)
        let headers: HTTPHeaders = ["Authorization": app.authorization, "Content-Length": "\(body.utf8.count)"]
        let head = HTTPRequestHead(version: .http1_1, method: .POST, uri: "/crypto/v1/" + path, headers: headers)
        for part in [HTTPServerRequestPart.head(head), .body(ByteBuffer(string: body)), .end(nil)] {
            try channel.writeInbound(part)
        }
        channel.embeddedEventLoop.run()
        let response = try channel.readOutbound(as: ByteBuffer.self).map { String(buffer: $0) }
        let passedOn = try channel.readInbound(as: HTTPServerRequestPart.self)
        #expect((response == nil) == (passedOn == .head(head)))
        return response
    }
}
