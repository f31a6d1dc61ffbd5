// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import OpenSSLCrypto

extension Renewal {
    package struct Options {
        /// Empty for the names of the current certificate.
        package var names: [AlternativeName] = []
        package var rotatesKey: Bool = false
        /// The name of another key that the site moves to.
        package var newKey: String?
        package var isForced: Bool = false
        package var allowsDowngrade: Bool = false
        /// Whether `names` can lack some of the current ones. No other downgrade is allowed by that.
        package var dropsNames: Bool = false

        package init() {}

        package func droppedNames(of current: CertificateChain?) -> CommandFailure? {
            guard !allowsDowngrade, !dropsNames, !names.isEmpty, current?.isPlaceholder != true,
                let dropped = current?.names.notCovered(by: names), !dropped.isEmpty
            else { return nil }
            return RenewalWording.droppedNames(dropped)
        }
    }

    package struct TestResult {
        package let chain: CertificateChain
        /// The CA that issued it.
        package let server: String
        /// Why a real run would not store it.
        package internal(set) var downgrade: ChainProblem?
        let validation: Validation
    }
}
