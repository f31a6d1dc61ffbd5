// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import Testing

extension Transcript {
    static let awsSlot = """
        backend = 'aws'
        region = 'eu-central-1'
        api_endpoint = 'https://kms.test'
        sts_endpoint = 'https://sts.test'

        """

    /// Logs in with an access key. `$k` is the field that names the key `k`, and `$key` describes that key.
    func awsKMS(_ settings: String = "") throws -> any Backend {
        headers = "Content-Type: application/x-amz-json-1.1; Signer: aws:amz:eu-central-1:kms AKID canary-secret"
        names = [
            "k": #""KeyId":"k""#, "key": awsKey(), "none": #"400 {"__type":"NotFoundException"}"#,
            "alias": #"POST DescribeKey {"KeyId":"alias/web"}"#,
            "public": #"POST GetPublicKey {$k} -> 200 {"PublicKey":"AQI="}"#,
        ]
        let backend = try backend(Self.awsSlot + settings, ["AWS_EC2_METADATA_DISABLED": "true"])
        try expect(#"POST DescribeKey {"KeyId":"alias/kms-pkcs11-login-check"} -> $none"#) {
            try backend.logIn("AKID:canary-secret")
        }
        return backend
    }
}

/// The response that describes the key `k`.
func awsKey(_ spec: String = "ECC_NIST_P256", state: String = "Enabled", rest: String = #""Origin":"AWS_KMS""#)
    -> String
{
    #"200 {"KeyMetadata":{$k,"KeySpec":"\#(spec)","KeyUsage":"SIGN_VERIFY","KeyState":"\#(state)",\#(rest)}}"#
}
