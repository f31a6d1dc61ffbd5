// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport

/// A report that is safe to publish. It copies only the fields and words that it knows, and none of doctor's sentences.
package struct FullReport: Encodable {
    private struct Result: Encodable {
        let step: Diagnosis.Step.Name
        let state: Diagnosis.Step.State
        let backend: String?
        let check: String?
        let milliseconds: Int?
    }

    private let version: String = ProductVersion.text
    private let date: String = String(Timestamp.now.rfc3339.prefix(10))
    private let ok: Bool
    private let steps: [Result]
    private let exchanges: [RedactedResponse]

    package init(_ diagnosis: Diagnosis) {
        (ok, exchanges) = (diagnosis.failure == nil, diagnosis.exchanges)
        steps = diagnosis.steps.map { step in
            // The subjects of these steps are constants.
            let isPublic = [.refusal, .mechanism, .handshake, .scratch].contains(step.step)
            return Result(
                step: step.step, state: step.state,
                backend: diagnosis.targets.first { $0.slot.label == step.slot }?.slot.backend,
                check: isPublic ? step.subject : nil, milliseconds: step.milliseconds)
        }
    }

}
