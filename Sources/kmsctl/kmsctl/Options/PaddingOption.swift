// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSModel

struct PaddingOption: ParsableArguments {
    enum Padding: String, WordArgument {
        case pss, pkcs1
        case rawPKCS1 = "raw-pkcs1"
    }

    @Option(
        help:
            "Allow only this signature padding for an RSA key. Default: both, or the slot's rsa_padding with Google Cloud KMS. There, only raw-pkcs1 allows every hash."
    )
    var padding: Padding?

    var binding: AlgorithmBinding? {
        padding.map { $0 == .rawPKCS1 ? .rawPKCS1 : AlgorithmBinding($0 == .pss ? .pss : .pkcs1, nil) }
    }

    func apply(to request: inout SobjectRequest) throws {
        guard let binding else { return }
        guard request.objType == .rsa, request.keyOps?.contains(.sign) == true else {
            throw ValidationError("--padding is for RSA keys that sign.")
        }
        request.rsa = request.rsa ?? RSAOptions()
        request.rsa?.binding = binding
    }
}
