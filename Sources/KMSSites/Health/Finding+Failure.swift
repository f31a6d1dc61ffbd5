// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet

extension Finding {
    init(_ question: Question, _ level: Level, of subject: String? = nil, _ error: any Error) {
        let failure = CommandFailure(error)
        self.init(question, level, of: subject, failure.message, remedy: failure.remedy)
    }

    /// Its subjects and its detail.
    package var text: String { subjects.isEmpty ? detail : Output.firstFew(subjects.unique) + ": " + detail }
}
