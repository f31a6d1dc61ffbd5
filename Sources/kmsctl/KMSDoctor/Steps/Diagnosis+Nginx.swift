// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSFleet
import KMSHealth
import KMSNginx
import KMSSupport

extension Diagnosis {
    /// Reads the configuration that the user has named, or else the default one.
    ///
    /// - Returns: why it cannot be read, unless this machine may have none.
    mutating func readNginx(_ given: String?) -> NginxConfiguration.Failure? {
        let program = NginxProgram()
        let path = given ?? program?.configurationPath ?? NginxConfiguration.defaultPath
        do {
            let configuration = try NginxConfiguration(path: path)
            if configuration.directives.isEmpty {
                return given.map { .init(path: $0, reason: "it has no NGINX directive") }
            }
            nginx = LocalNginx(configuration, program: program)
            return nil
        } catch {
            return given != nil || error.isSyntax || error.path != path ? error : nil
        }
    }

    mutating func unreadableNginx(_ error: NginxConfiguration.Failure, isRequested: Bool) {
        let failure = error.described(
            remedy: "Run doctor as root, and specify NGINX's main configuration file with --nginx-conf.")
        let stopsNginx = error.isSyntax || error.isMissingInclude
        reportProblem(.nginx, subject: error.path, failure, isError: isRequested || stopsNginx)
    }

    /// The default nginx.conf is reported only if it uses a key in a KMS, or loads the provider.
    mutating func nginxSetup(_ nginx: LocalNginx, isRequested: Bool) {
        guard nginxNeedsKMS || isRequested || nginx.loaders.hasOwnProvider else { return }
        certificateAlgorithms(nginx.configuration)
        let unloadable = Set(references.filter { $0.obstacle != nil }.map(\.path))
        let keys = nginxKeys.filter { !unloadable.contains(nginx.configuration.resolve($0.value)) }
        var loaded: Set<String>? = []
        switch StartTest.Keys(nginx).run(keys) {
        case .loaded(let values): loaded = values
        case .notRun(let reason):
            skip(.nginx, slot: nil, subject: nginx.path, "the keys were not loaded with NGINX: \(reason)")
        case .failed(let failure):
            show([Finding(.startFails, failure)], subject: nginx.path)
            loaded = nil
        }
        for finding in NginxRules(nginx, keys: keys).findings(loaded: loaded) {
            if finding.level == .ok { pass(.nginx, subject: nginx.path, finding.detail) }
            show([finding], subject: nginx.path)
        }
        if !nginxNeedsKMS, isRequested {
            skip(.nginx, slot: nil, subject: nginx.path, "\(nginx.path) has no ssl_certificate_key in a KMS")
        }
    }

    /// Warns if the running NGINX has other libraries or settings than those that doctor tests.
    mutating func nginxRestart(_ nginx: LocalNginx, settings: Configuration) {
        if let libraries = NginxProcess(nginx.configuration)?.replacedLibraries, !libraries.isEmpty {
            let detail = "NGINX still runs libraries that have been replaced: \(Output.firstFew(libraries))"
            let remedy = "Restart NGINX with `\(NginxProgram.restartCommand)`."
            show([Finding(.nginxAdvice, detail, remedy: remedy)], subject: nginx.path)
        }
        judgeNginx(subject: settings.source) { $0.probeSettings(settings, nginx.configuration) }
    }
}
