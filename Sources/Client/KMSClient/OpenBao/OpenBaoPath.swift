internal import KMSModel

/// Paths of the API, with the namespace in front: no header is needed for it.
struct OpenBaoPath: Sendable {
    private let root: String
    private let mount: String
    private let login: String

    init(_ settings: OpenBaoSettings) {
        root = "/v1/" + (settings.namespace.map { OpenBaoPath.encode($0) + "/" } ?? "")
        mount = root + OpenBaoPath.encode(settings.mount) + "/"
        login = root + "auth/" + OpenBaoPath.encode(settings.authMount ?? settings.way.rawValue) + "/login"
    }

    /// Of the secrets engine.
    func transit(_ path: String) -> String { mount + path }

    /// A path in the namespace, outside the secrets engine.
    func whole(_ path: String) -> String { root + OpenBaoPath.encode(path) }

    /// - Parameter user: whom the path names; nil: the body does.
    func login(user: String?) -> String { login + (user.map { "/" + PercentCoding.encode($0.utf8) } ?? "") }

    func ownToken(_ verb: String) -> String { root + "auth/token/\(verb)-self" }

    var ownCapabilities: String { root + "sys/capabilities-self" }

    /// A path of the secrets engine as policies name it.
    func inPolicy(_ path: String) -> String { inPolicy(whole: mount) + path }

    func inPolicy(whole path: String) -> String { Self.decode(path.trimmingPrefix(root)) }

    /// A path of the secrets engine with its namespace, as the `bao` command takes it.
    func inRootNamespace(_ path: String) -> String { Self.decode(mount.trimmingPrefix("/v1/")) + path }

    private static func decode(_ path: Substring) -> String {
        String(decoding: PercentCoding.decode(String(path)) ?? [], as: UTF8.self)
    }

    /// Slashes stay.
    private static func encode(_ path: String) -> String {
        path.split(separator: "/").map { PercentCoding.encode($0.utf8) }.joined(separator: "/")
    }
}
