// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSTransport

extension ApprovalCommand {
    struct Result: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Run your approved request and print the response.",
                discussion: """
                    kmsd delivers a response that holds a secret only once, so save it with --output. For other \
                    requests, later calls print the saved response. To move a key to another KMS, use `kmsctl key copy`.
                    """)
        }

        private struct Answer: Codable {
            var status: Int
            var body: JSONValue?
            var delivered_once: Bool?
        }

        @OptionGroup var options: ConnectionOptions
        @OptionGroup var request: ApprovalReference
        @OptionGroup var place: OutputOption

        func run() throws {
            let file = try place.file()
            if let file { try ResultOutput.check(file: file) }
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let view = try client.get(request.path, doing: "reading the approval request", as: ApprovalView.self)
            guard !view.isKeyCopy else {
                throw CommandFailure(
                    .input,
                    "this request is for `kmsctl key copy`, and its result would reveal the key; it was not run",
                    remedy: "Run the same `kmsctl key copy` command again.")
            }
            if view.delivered_once == true { try ResultOutput.checkKeepsSecret(file) }
            let answer = try client.send(
                .post, request.path + "/result", doing: "getting the result of the request", as: Answer.self)
            guard (200..<300).contains(answer.status) else {
                var reason = "the KMS gives no reason"
                if case .text(let text)? = answer.body { reason = text }
                throw CommandFailure(
                    .refused, "the approved request was refused: \(reason) (HTTP \(answer.status))",
                    remedy: "Fix the cause and create a new request: each request runs only once.")
            }
            if answer.delivered_once == true { signal(SIGPIPE, SIG_IGN) }
            do {
                try write(answer, to: file)
            } catch let failure as CommandFailure where answer.delivered_once == true {
                throw ResultOutput.rescue(try content(answer), after: failure)
            }
            if answer.delivered_once == true, !options.json {
                Output.note("this result holds a secret, and cannot be read again")
            }
            if let group = try? JSONDecoder().decode(GroupResponse.self, from: JSONEncoder().encode(answer.body)) {
                client.warnOfAssignedPasswords(group, options)
            }
        }

        private func content(_ answer: Answer) throws -> [UInt8] {
            let json = try options.json ? Output.compact(answer) : Output.compact(answer.body)
            return Array((json + "\n").utf8)
        }

        private func write(_ answer: Answer, to file: String?) throws {
            if let file {
                try PrivateFile.write(try content(answer), to: file)
                return try Output.show(["output": file], asJSON: options.json) { "The result is in \(file)." }
            }
            if options.json {
                try Output.json(answer)
            } else if let body = answer.body {
                try Output.json(body)
            } else {
                Output.print("Done (HTTP \(answer.status)).")
            }
            if let loss = Output.takeLoss() { throw loss }
        }
    }
}
