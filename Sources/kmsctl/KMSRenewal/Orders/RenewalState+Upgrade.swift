// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials

/// Converts what releases before 0.4.0 have stored. They kept a failed order apart from the result, which was always a test's.
extension RenewalState.Record {
    private struct Former: Decodable { let lastFailure: String? }

    init(stored data: Data) throws {
        self = try JSONDecoder().decode(Self.self, from: data)
        guard let message = try JSONDecoder().decode(Former.self, from: data).lastFailure else { return }
        lastResult = RenewalResult(settings: nil, names: lastResult?.names)
        lastResult?.fail(CommandFailure(.issuance, message), at: .order)
    }
}

extension RenewalResult.Failure {
    private enum Member: CodingKey { case message, remedy, step }

    package init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: Member.self)
        message = try members.decode(String.self, forKey: .message)
        remedy = try members.decodeIfPresent(String.self, forKey: .remedy)
        step = try members.decodeIfPresent(RenewalResult.Step.self, forKey: .step) ?? .test
    }
}
