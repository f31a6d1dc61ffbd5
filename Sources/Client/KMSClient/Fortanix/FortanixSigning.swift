internal import FortanixAPI
internal import FoundationEssentials
package import KMSBackend
package import KMSModel
package import KMSSupport
internal import KMSTransport

extension FortanixDSM {
    /// POST /crypto/v1/sign.
    package func sign(_ request: SignatureRequest, deadline: Deadline) throws(BackendError) -> [UInt8] {
        let (input, algorithm, key) = (request.input, try request.algorithm(), request.key)
        var call = KMSCall(path: "/crypto/v1/sign", doing: "sign")
        let body = try fields(input, algorithm, key, &call)
        // Repeatable: a second signature over the same digest harms nobody.
        let answer = try session.call(
            call, json: (consume body).finish(), plain: { ReceivedSignature(plain: $0, expecting: key.text) },
            deadline: deadline)
        guard algorithm == .eddsa ? [64, 114].contains(answer.bytes.count) : !answer.bytes.isEmpty else {
            throw BackendError(
                .protocolViolation,
                "sign: the KMS returned a signature of the wrong length, \(answer.bytes.count) bytes")
        }
        try key.check(answer.kid, doing: "sign")
        return answer.bytes
    }

    /// POST /crypto/v1/verify.
    package func verify(
        _ input: [UInt8], signature: [UInt8], with algorithm: SigningAlgorithm, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Bool {
        var call = KMSCall(path: "/crypto/v1/verify", doing: "verify")
        var body = try fields(input, algorithm, key, &call)
        body.add("signature", base64: signature)
        let response: VerifyResponse = try session.call(call, fields: body, deadline: deadline)
        try key.check(response.kid, doing: "verify")
        return response.result
    }

    func fields(
        _ input: [UInt8], _ algorithm: SigningAlgorithm, _ key: KeyID, _ call: inout KMSCall
    ) throws(BackendError) -> JSONText {
        if let hash = algorithm.hash, input.count != hash.length {
            throw BackendError(
                .invalid, "\(call.doing): the digest is \(input.count) bytes, but \(hash.rawValue) needs \(hash.length)"
            )
        }
        let request = SignRequest(input, algorithm, key: nil)
        var body = JSONText(reserving: 256 + (request.data?.count ?? input.count) / 3 * 4)
        if let hash = request.hash { body.add("hash", base64: hash) }
        if let data = request.data {
            body.add("data", base64: data)
            call.secrets = [Secret(data)]
        }
        if let hash = request.hashAlg { body.add("hash_alg", hash.rawValue) }
        body.add("key", try SobjectDescriptor(key, doing: call.doing))
        if let context = request.context { body.add("context", base64: context) }
        if let mode = request.mode { body.add("mode", mode) }
        return body
    }
}
