internal import FoundationEssentials
package import KMSBackend
package import KMSModel
package import KMSSupport

extension AWSKMS {
    /// GenerateMac. Each key has one hash.
    package func mac(
        _ message: [UInt8], with algorithm: MACAlgorithm, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> [UInt8] {
        let doing = "mac"
        let spec = try spec(of: key, deadline: deadline)
        guard spec.type == .hmac, let hash = spec.hash, algorithm == .hmac(hash) else {
            throw BackendError(
                .invalid, "\(doing): \(key) is of type \(spec.name), which AWS uses only with the matching hash")
        }
        guard (1...AWSKMS.longestMessage).contains(message.count) else {
            throw BackendError(
                .tooLong, "\(doing): AWS accepts messages of 1 to \(AWSKMS.longestMessage) bytes, not \(message.count)")
        }
        let call = AWSCall("GenerateMac", doing: doing, key: AWSKeyName(key).reference, secrets: [Secret(message)])
        let answer = try self.call(call, as: AWSCode.self, deadline: deadline) { body in
            body.add("Message", base64: message)
            body.add("MacAlgorithm", "HMAC_SHA_\(hash.length * 8)")
        }
        return Array(answer.bytes)
    }

    /// Compared here: VerifyMac reports a wrong code as an error like any other.
    package func verifyMAC(
        _ mac: [UInt8], of message: [UInt8], with algorithm: MACAlgorithm, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Bool {
        let right = try self.mac(message, with: algorithm, key: key, deadline: deadline)
        return Secret(right).equals(Secret(mac))
    }
}
