internal import HTTPTypes
internal import Hummingbird

/// The token of a session of the console, in two halves.
///
/// The page sends one as Bearer, so other pages cannot act for the user. The other one is in a cookie that no script can
/// read, so a script that got into the page cannot carry the session away. Browsers send a cookie to every port of a
/// host: alone it is worth nothing there.
struct SplitToken {
    let ofCookie: String
    let ofPage: String

    /// In characters, of a token of 86.
    private static var length: Int { 43 }

    init(_ token: String) {
        ofCookie = String(token.prefix(SplitToken.length))
        ofPage = String(token.dropFirst(SplitToken.length))
    }

    static func cookie(_ half: String, lifetime: Int, for request: Request) -> Cookie {
        Cookie(
            name: name(for: request), value: half, maxAge: lifetime, path: "/", secure: true, httpOnly: true,
            sameSite: .strict)
    }

    /// With the port that the browser sees, so that two servers on one host do not sign each other's users out.
    private static func name(for request: Request) -> String {
        let port = (request.head.authority ?? "").split(separator: ":").last ?? ""
        let isPort = !port.isEmpty && port.utf8.count <= 5 && port.utf8.allSatisfy { (0x30...0x39).contains($0) }
        return "__Host-kmsd-\(isPort ? String(port) : "443")"
    }

    /// The whole token, when `token` is the page's half and the request has the other one.
    static func join(_ token: String, _ request: Request) -> String? {
        guard token.utf8.count == length, let half = request.cookies[name(for: request)]?.value else { return nil }
        return half + token
    }
}

extension Request {
    /// The Authorization header, with the whole token where the console's page has sent its half.
    var authorization: String? {
        guard let header = headers[.authorization] else { return nil }
        guard case .bearer(let token)? = try? Credential(header), let whole = SplitToken.join(token, self) else {
            return header
        }
        return "Bearer \(whole)"
    }
}
