// SPDX-License-Identifier: Apache-2.0
import CPKCS11
import Cryptoki
import KMSClient
import Testing

@Suite("Usages that a template omits, and Fortanix's settings")
struct VendorSettingTests {
    private func usages(_ defaults: DefaultUsages, _ given: [TestAttribute]) throws -> [CK_ATTRIBUTE_TYPE] {
        let rig = try Rig { $0.defaultUsages = defaults }
        let key = try rig.attributes(rig.aes(token: true, given))
        return [CKA_ENCRYPT, CKA_DECRYPT, CKA_SIGN, CKA_VERIFY, CKA_WRAP, CKA_UNWRAP, CKA_DERIVE].filter(key.flag)
    }

    @Test("A secret key gets the reverse of each usage, unless its template forbids that")
    func reverse() throws {
        let nss = [TestAttribute(CKA_ENCRYPT, true), TestAttribute(CKA_SIGN, true)]
        #expect(try usages(.reverse, nss) == [CKA_ENCRYPT, CKA_DECRYPT, CKA_SIGN, CKA_VERIFY])
        #expect(try usages(.reverse, [TestAttribute(CKA_UNWRAP, true)]) == [CKA_WRAP, CKA_UNWRAP])
        let forbidden = [TestAttribute(CKA_DECRYPT, true), TestAttribute(CKA_ENCRYPT, false)]
        #expect(try usages(.reverse, forbidden) == [CKA_DECRYPT])
    }

    @Test("exact_key_ops gives only the named usages, or all default ones")
    func exactKeyOps() throws {
        let given = [TestAttribute(CKA_DECRYPT, true), TestAttribute(CKA_WRAP, false)]
        #expect(try usages(.none, given) == [CKA_DECRYPT])
        #expect(try usages(.all, given) == [CKA_ENCRYPT, CKA_DECRYPT, CKA_SIGN, CKA_VERIFY, CKA_UNWRAP])
    }

    @Test("X9.31 generates an RSA key only with its setting", arguments: [false, true])
    func x931(isSet: Bool) throws {
        let rig = try Rig { $0.imitatesX931 = isSet }
        let rv = result {
            let pair = try TestMechanism(CKM_RSA_X9_31_KEY_PAIR_GEN).with { request in
                try rig.token.generateKeyPair(
                    request, public: template([TestAttribute(CKA_MODULUS_BITS, 2_048)]), private: template(),
                    by: rig.session.owner)
            }
            #expect(try rig.session.sign(TestMechanism(CKM_SHA256_RSA_PKCS), pair.privateKey, [1]).count == 256)
        }
        #expect(rv == (isSet ? CKR_OK : CKR_MECHANISM_INVALID))
    }
}
