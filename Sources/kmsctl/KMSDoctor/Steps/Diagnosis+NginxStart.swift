// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSFleet
import KMSNginx
import KMSSites

extension Diagnosis {
    /// Prints the result of a start test with these keys.
    ///
    /// - Returns: the keys that NGINX has loaded in the test, or nil if it cannot start.
    mutating func nginxStart(_ setup: NginxSetup, keys: [NginxSetup.Key]) -> Set<String>? {
        let needsProvider = setup.keys.contains { $0.kind.isOwnFile || $0.kind == .ownName }
        let tested = keys.filter { Self.isTested($0, in: setup) }.map(\.value)
        let test = StartTest.Keys(setup.configuration, program: setup.program)
        switch test.run(tested, isExcludedByFIPS: needsProvider && setup.loaders.isExcludedByFIPS) {
        case .loaded(let keys):
            return keys
        case .notRun(let reason):
            skip(.nginx, slot: nil, subject: setup.path, "the keys were not loaded with NGINX: \(reason)")
            return []
        case .failed(let failure):
            judge(subject: setup.path, isStrict: setup.isStrict) { $0.start = .failure(failure) }
            return nil
        }
    }

    /// Other kinds of key can need a passphrase, or contain a PIN that NGINX would print. An engine's key also needs NGINX's
    /// environment, which doctor knows only for the machine's own NGINX.
    private static func isTested(_ key: NginxSetup.Key, in setup: NginxSetup) -> Bool {
        if key.kind == .reference || key.kind == .nameReference { return true }
        guard setup.isStrict, !setup.isRequested, geteuid() == 0 else { return false }
        return key.value.hasPrefix("engine:") && !key.value.contains("pin-value")
    }
}
