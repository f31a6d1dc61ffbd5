internal import CConsole
internal import HTTPTypes
internal import Hummingbird
internal import KMSChains
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// The files of the browser console, which are part of the program, and the way to them from `/`.
struct ConsoleFiles {
    private struct File: Sendable {
        let name: String
        let bytes: ByteBuffer
        /// nil: browsers ask for the file each time.
        let tag: String?

        var headers: HTTPFields {
            var headers = ConsoleFiles.headers
            headers[.contentType] = ConsoleFiles.types[String(name.drop { $0 != "." })]
            headers[.eTag] = tag
            return headers
        }
    }

    private static var folder: String { "/console/" }

    private static var types: [String: String] {
        [
            ".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8",
            ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml",
        ]
    }

    /// Nothing comes from elsewhere, goes elsewhere or is shown inside of another page, and text never becomes markup.
    private static var headers: HTTPFields {
        var headers: HTTPFields = [
            .cacheControl: "no-cache", .xContentTypeOptions: "nosniff",
            .contentSecurityPolicy: "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
                + "connect-src 'self'; form-action 'none'; base-uri 'none'; frame-ancestors 'none'; "
                + "require-trusted-types-for 'script'; trusted-types 'none'",
        ]
        for (name, value) in [
            ("Referrer-Policy", "no-referrer"), ("Cross-Origin-Opener-Policy", "same-origin"),
            ("Cross-Origin-Resource-Policy", "same-origin"),
        ] {
            if let name = HTTPField.Name(name) { headers[name] = value }
        }
        return headers
    }

    private let files: [File]

    init(in context: LibraryContext) {
        var count = 0
        let all = UnsafeBufferPointer(start: console_files(&count), count: count)
        var contents = all.map { file in
            (
                name: String(cString: file.name),
                bytes: ByteBuffer(bytes: UnsafeRawBufferPointer(start: file.bytes, count: file.size))
            )
        }
        let constants = """
            export const soonDays = \(Expiry.console.seconds / 86_400);
            export const defaultSizes = { EC: "\(TLSKeyType.defaultEC.kind.curve?.rawValue ?? "")", RSA: "\(TLSKeyType.defaultRSA.kind.bits)" };

            """
        contents.append(("constants.js", ByteBuffer(string: constants)))
        files = contents.map { name, bytes in
            let hash = bytes.withUnsafeReadableBytes { try? Digest.hash($0, .sha256, in: context) }
            return File(name: name, bytes: bytes, tag: hash.map { "\"\(Hex.text($0.prefix(16)))\"" })
        }
    }

    func addRoutes(to routes: RouteTable) {
        routes.page("/") { _ in .redirect(to: ConsoleFiles.folder) }
        for file in files {
            if file.name == "index.html" {
                routes.page(ConsoleFiles.folder) { request in
                    // Its links begin at the folder, which the slash at the end makes out of the address.
                    request.uri.path.hasSuffix("/")
                        ? ConsoleFiles.response(file, to: request) : .redirect(to: ConsoleFiles.folder)
                }
            } else {
                routes.page(ConsoleFiles.folder + file.name) { ConsoleFiles.response(file, to: $0) }
            }
        }
    }

    private static func response(_ file: File, to request: Request) -> Response {
        if let tag = file.tag, request.headers[.ifNoneMatch]?.contains(tag) ?? false {
            return Response(status: .notModified, headers: file.headers)
        }
        return Response(status: .ok, headers: file.headers, body: .init(byteBuffer: file.bytes))
    }
}
