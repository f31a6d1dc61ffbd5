// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSChains
import KMSClient
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// The operator's description of a program. A row of `ServiceProgram` supplies what is missing.
package struct ServiceRequest: Equatable {
    package let program: String
    package var user: String?
    package var unit: String?
    package var reloadCommand: String?
    package var address: String?
    package var startTLS: StartTLS?
    package var certificateFile: String?
    package var keyFile: String?
    package var chainFile: String?
    /// Whether the program cannot serve the site at the address before it has the files.
    package var isNewListener: Bool = false
    /// Whether only a file's text suggests that the program serves the site.
    package var isGuess: Bool = false
    package var exceptedAddresses: [String] = []
    /// Each is FILE or SLOT=FILE.
    package var credentialFiles: [String] = []

    package init(program: String) { self.program = ServiceProgram.named(program)?.name ?? program }
}

/// Checks a request against this machine, and changes no file.
package final class ServicePlanner {
    /// See `Machine`.
    private let instance: String?
    private let searchRoot: String
    package lazy var listeners: [Listener] = Listener.all()
    package var handshake: (TLSProbe, Certificate) throws -> [Certificate] = { try $0.certificates(like: $1) }

    /// By program.
    private var namedFiles: [String: NamedFiles] = [:]

    package init(instance: String?, searchRoot: String) {
        self.instance = instance
        self.searchRoot = searchRoot
    }

    /// - Returns: a service that still lacks its site's name, key and slot.
    package func plan(_ request: ServiceRequest, host: String, chain: CertificateChain) throws -> Service {
        let name = request.program
        let known = ServiceProgram.named(name)
        guard ServiceScope.isValid(service: name), name != "nginx" else {
            throw CommandFailure(
                .input, "\"\(name)\" cannot be a service's name",
                remedy: "Use lowercase letters, digits and hyphens. For NGINX, run `kmsctl nginx adopt`.")
        }
        if chain.isOnlyForClients { return try plan(client: request, host: host) }
        guard known != nil || (request.address != nil && (request.reloadCommand ?? request.unit) != nil) else {
            throw CommandFailure(
                .input, "kmsctl does not know the program \(name)",
                remedy:
                    "Choose \(ServiceProgram.all.map(\.name).joined(separator: ", ")). Or specify --address, --user, and --unit or --reload-command."
            )
        }
        let unit = try unit(of: request, known)
        let user = request.user ?? known?.user ?? "root"
        let account = try Self.account(user, of: name)
        let (probe, served) = try probe(of: request, known, host: host, chain: chain)
        guard !request.isGuess || served?.names.overlap(chain.names) == true else {
            throw CommandFailure(
                .input, "it does not serve \(host)", remedy: "If it should, run `kmsctl service add` later.")
        }
        try checkListener(at: probe, of: request, known, user: account)
        if name == "postfix", searchRoot.isEmpty { try Postfix.check(chain, host: host) }
        if let served, known?.selectsByName == false { try checkReplacement(of: served, by: chain, at: probe, name) }
        var service = Service(
            program: name, host: host, user: user, probe: probe,
            reloadCommand: request.reloadCommand ?? "systemctl try-reload-or-restart \((unit ?? name).shellWord)",
            unit: unit)
        try place(&service, for: request)
        service.excepted = try request.exceptedAddresses.map { try Self.localAddress($0).text }
        service.outdatedRun = service.currentRun
        if let command = request.reloadCommand { try check(reload: command, runs: !request.isNewListener) }
        let files = namedFiles[name] ?? NamedFiles(of: service, among: listeners, below: searchRoot)
        namedFiles[name] = files
        service.formerKeyFiles = EditPlan(service, chain, files).oldKeyFiles
        guard served != nil else { return service }
        let keys = [served?.publicKeyInfo].compactMap(\.self)
        return ListenerSearch(handshake).completing(service, for: chain, keys: keys, among: listeners, again: true)
    }

    /// A job reads its files at each start, so only a --reload-command disturbs it.
    private func plan(client request: ServiceRequest, host: String) throws -> Service {
        guard request.address == nil, request.startTLS == nil,
            request.exceptedAddresses.isEmpty, !request.isNewListener
        else {
            throw CommandFailure(
                .input, "\(host) has a client certificate, which no listener can serve",
                remedy: "For a client, omit the options of a listener. For a server, name its site.")
        }
        let known = ServiceProgram.named(request.program)
        let unit = request.unit == nil && known == nil ? nil : try unit(of: request, known)
        let user = try user(ofClient: request, known, unit: unit)
        var reload = "true"
        if known != nil, let unit { reload = "systemctl try-reload-or-restart \(unit.shellWord)" }
        var service = Service(
            program: request.program, host: host, user: user, probe: nil,
            reloadCommand: request.reloadCommand ?? reload, unit: unit)
        try place(&service, for: request)
        if let command = request.reloadCommand { try check(reload: command, runs: true) }
        return service
    }

    /// No handshake shows who runs a client, but its unit does.
    private func user(ofClient request: ServiceRequest, _ known: ServiceProgram?, unit: String?) throws -> String {
        let shown = try unit.map { try Systemd.systemctl("show", "--value", "--property=User", "--", $0 + ".service") }
        let ofUnit = shown?.split(separator: "\n").first.map(String.init)
        let user = request.user ?? known?.user ?? ofUnit ?? "root"
        let account = try Self.account(user, of: request.program)
        guard let ofUnit, let actual = uid_t(ofUnit) ?? getpwnam(ofUnit)?.pointee.pw_uid,
            ![0, account].contains(actual)
        else { return user }
        throw CommandFailure(
            .input, "\(request.program) runs as \(ofUnit), and could not read its files",
            remedy: "Specify --user \(ofUnit.shellWord).")
    }

    private static func account(_ user: String, of program: String) throws -> uid_t {
        if let account = getpwnam(user)?.pointee.pw_uid { return account }
        throw CommandFailure(
            .input, "there is no user \"\(user)\"",
            remedy: "Install \(program), or specify with --user who loads its key.")
    }

    private func place(_ service: inout Service, for request: ServiceRequest) throws {
        service.root = ModuleSettings.serviceFolder(below: searchRoot)
        service.nginxConfiguration = instance
        service.chainFile = request.chainFile.map { ChainDownloads.isURL($0) ? $0 : Target.absolute($0) }
        service.certificateLink = try request.certificateFile.map { try checkedLink($0, of: service) }
        service.keyLink = try request.keyFile.map { try checkedLink($0, of: service) }
        guard service.hasForeignDropIn else { return }
        throw CommandFailure(
            .input, "kmsctl did not write \(service.dropIn ?? "")", remedy: "Delete it. kmsctl sets those variables.")
    }

    private func unit(of request: ServiceRequest, _ known: ServiceProgram?) throws -> String? {
        let given = request.unit.map { $0.hasSuffix(".service") ? String($0.dropLast(".service".count)) : $0 }
        let candidates = given.map { [$0] } ?? known?.aliases ?? []
        let unit = candidates.first {
            Systemd.isRunning && (try? Systemd.systemctl("cat", "--", $0 + ".service")) != nil
        }
        guard unit == nil, given != nil || request.reloadCommand == nil else { return unit }
        throw CommandFailure(
            .input, "systemd has no unit \(candidates.first ?? "").service, or is not running",
            remedy: "Install \(request.program), or specify --unit. Without systemd, specify --reload-command.")
    }

    // MARK: The address

    /// The handshake at a further address of a service.
    func probe(of request: ServiceRequest, for service: Service, chain: CertificateChain) throws -> TLSProbe {
        var request = request
        request.address = request.address ?? service.probe?.address.text
        let address = try request.address.map(Self.localAddress)
        if request.startTLS == nil, let known = service.listeners.first(where: { $0.probe.address == address }) {
            return known.probe
        }
        let (probe, served) = try probe(of: request, service.known, host: service.host, chain: chain)
        try checkListener(at: probe, of: request, service.known, user: service.account.user)
        if let served, service.known?.selectsByName == false {
            try checkReplacement(of: served, by: chain, at: probe, service.program)
        }
        return probe
    }

    /// The handshake that reaches the site, and what it shows now.
    private func probe(of request: ServiceRequest, _ known: ServiceProgram?, host: String, chain: CertificateChain)
        throws
        -> (TLSProbe, served: CertificateChain?)
    {
        let probes = try candidates(of: request, known, serverName: HostName.example(of: host))
        if request.isNewListener, let first = probes.first { return (first, nil) }
        var other: (TLSProbe, CertificateChain?)?
        var cause = "it listens on no port"
        for probe in probes where probe.address != other?.0.address {
            do {
                let sent = try handshake(probe, chain.leaf)
                let served = try sent.first.map { try CertificateChain($0, candidates: sent) }
                if served?.names.overlap(chain.names) == true { return (probe, served) }
                other = other ?? (probe, served)
            } catch let failure as TLSProbe.Failure {
                if probe == probes.first { cause = "\(probe.address.text): \(failure.reason)" }
            }
        }
        if let other { return other }
        throw CommandFailure(
            .input, "no TLS handshake with \(request.program) succeeds (\(cause))",
            remedy: "Start it, and check --address and --starttls. If it does not serve TLS yet, add --new-listener.")
    }

    private func candidates(of request: ServiceRequest, _ known: ServiceProgram?, serverName: String?) throws
        -> [TLSProbe]
    {
        var addresses = known.map { ["127.0.0.1:\($0.port)"] } ?? []
        if let given = request.address {
            addresses = [given]
        } else if let known, !request.isNewListener {
            let own = listeners.filter { $0.processes.contains { known.aliases.contains($0.name) } }
            addresses = (own.filter { $0.port == known.port } + own).flatMap(listeners.addresses).unique
        }
        return try addresses.flatMap { text in
            var probe = TLSProbe(try Self.localAddress(text), serverName: serverName)
            probe.startTLS = request.startTLS
            return request.startTLS == nil ? probe.variants(with: known?.startTLS ?? []) : [probe]
        }
    }

    static func localAddress(_ text: String) throws -> SocketAddress {
        guard let address = SocketAddress(UInt16(text) == nil ? text : "127.0.0.1:" + text), address.isLocal else {
            throw CommandFailure(
                .input, "\(text) is no address of this machine", remedy: "Specify it as PORT or HOST:PORT.")
        }
        return address
    }

    /// The clients of another site would get this one's certificate.
    private func checkReplacement(
        of served: CertificateChain, by chain: CertificateChain, at probe: TLSProbe, _ name: String
    ) throws {
        let lost = served.names.notCovered(by: chain.names)
        guard !served.isSelfSigned, !served.names.overlap(chain.names), !lost.isEmpty else { return }
        throw CommandFailure(
            .refused, "\(name) serves \(lost.text) at \(probe.address.text), and can have only one site there",
            remedy:
                "Use one certificate with all names, or specify another --address. If no client needs the present certificate, add --new-listener."
        )
    }

    private func checkListener(at probe: TLSProbe, of request: ServiceRequest, _ known: ServiceProgram?, user: uid_t)
        throws
    {
        let sockets = listeners.at(probe.address)
        let processes = sockets.flatMap(\.processes).filter { $0.name != "systemd" }
        let owners = Set(processes.map { ServiceProgram.named($0.name)?.name ?? $0.name })
        let isForeign = known == nil ? owners.contains("nginx") : !owners.isEmpty && !owners.contains(request.program)
        guard !isForeign else {
            throw CommandFailure(
                .input,
                "\(Output.firstFew(owners.sorted())) listens on \(probe.address.text), and not \(request.program)",
                remedy: "Specify the program's own --address.")
        }
        if known?.listensWithTLS != false, let pid = sockets.flatMap(\.processIDs).min() {
            try TLSLibrary(ofProcess: pid).check(request)
        }
        // A program that starts as root can load its key as any user.
        guard let actual = processes.first?.user, !processes.contains(where: { [0, user].contains($0.user) }) else {
            return
        }
        let name = getpwuid(actual)?.pointee.pw_name.map { String(cString: $0) } ?? String(actual)
        throw CommandFailure(
            .input, "\(request.program) runs as \(name), and could not read its files",
            remedy: "Specify --user \(name.shellWord).")
    }

    // MARK: Files and commands

    private func checkedLink(_ given: String, of service: Service) throws -> String {
        let path = Target.absolute(given)
        guard !Path.isTaken(path) || Path.link(at: path).map(Path.parent) == service.folder else {
            throw CommandFailure(
                .input, "\(path) exists, and kmsctl replaces no other program's file",
                remedy: "Specify a new path, or omit the option.")
        }
        guard access(Path.parent(of: path) + "/.", W_OK) == 0 else {
            throw CommandFailure(
                .input, "cannot write to the folder \(Path.parent(of: path))", remedy: "Create it, or correct the path."
            )
        }
        return path
    }

    /// - Parameter runs: false for a program that may not have started yet.
    private func check(reload command: String, runs: Bool) throws {
        let first = command.shellWords?.first ?? ""
        var script = runs ? command : "command -v -- \(first.shellWord)"
        if command.allSatisfy(\.isWhitespace) { script = "false" }
        let (output, failure) = try Subprocess.capture(["/bin/sh", "-c", script], environment: .basic)
        guard let failure else { return }
        throw CommandFailure(
            .input, "the reload command \(failure.reason): \(output)",
            remedy: "Correct --reload-command. It must make the running program read its certificate again.")
    }
}
