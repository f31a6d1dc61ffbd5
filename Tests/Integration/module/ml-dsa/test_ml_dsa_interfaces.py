"""The module with the system's OpenSSL and a key of OpenBao, through each PKCS#11 interface."""

import pytest
from ml_dsa_keys import MESSAGE
from ml_dsa_slot import OLD, refused

import cryptoki as ck

pytestmark = pytest.mark.slow


def test_the_system_openssl_is_enough(connect, name):
    slot = connect("openbao", OLD)
    key, host = slot.make_key(name), slot.host()
    public, private = host.pair(name)
    signature = host.sign(private, MESSAGE[:5], MESSAGE[5:], context=b"release")
    key.verify(signature, MESSAGE, b"release")
    host.verify(public, host.sign(private, MESSAGE), MESSAGE)
    with refused("SIGNATURE_INVALID"):
        host.verify(public, signature, MESSAGE)


@pytest.mark.parametrize("interface", [None, (2, 40), (3, 0), (3, 2)], ids=str)
def test_older_interfaces_find_the_key_only_on_request(connect, name, interface):
    slot = connect("openbao", OLD)
    slot.generate(f"{name}-ec")
    key, host = slot.make_key(name), slot.host(interface)
    assert host.version() == ((3, 2) if interface == (3, 2) else (3, 0))
    assert host.interfaces() == [(3, 0), (2, 40), (3, 2)]
    private, other = host.pair(name)[1], host.pair(f"{name}-ec")[1]
    for template in ({}, {ck.CKA_CLASS: ck.CKO_PRIVATE_KEY}, {ck.CKA_TOKEN: True, ck.CKA_SIGN: True}):
        found = host.find(template)
        assert other in found and (private in found) == (interface == (3, 2))
    for attribute in (
        ck.CKA_LABEL,
        ck.CKA_ID,
        ck.CKA_KEY_TYPE,
        ck.CKA_PARAMETER_SET,
        ck.CKA_UNIQUE_ID,
        ck.CKA_PUBLIC_KEY_INFO,
    ):
        assert private in host.find({attribute: host.get(private, attribute)}), ck.ATTRIBUTE_NAMES[attribute]
    key.verify(host.sign(private, MESSAGE), MESSAGE)


def test_the_new_functions_are_unsupported(connect):
    host = connect("openbao", OLD).host()
    functions = [name for name in ck.FUNCTIONS_3_2[len(ck.FUNCTIONS_3_0) :] if "VerifySignature" not in name]
    codes = [getattr(host, name)(*[0 for _ in ck.header.parameters[name][1:]]) for name in functions]
    assert codes == [ck.CKR_FUNCTION_NOT_SUPPORTED] * 8
    assert host.open_with(ck.CKF_SERIAL_SESSION | ck.CKF_ASYNC_SESSION) == ck.CKR_SESSION_ASYNC_NOT_SUPPORTED


def test_verification_with_the_signature_first(connect, name):
    slot = connect("openbao", OLD)
    slot.make_key(name)
    public, private = (host := slot.host()).pair(name)
    signature = host.sign(private, MESSAGE)
    for message, code in ((MESSAGE, ck.CKR_OK), (b"other", ck.CKR_SIGNATURE_INVALID)):
        host.begin("C_VerifySignatureInit", public, signature, len(signature))
        assert host.C_VerifySignature(message, len(message)) == code
        host.begin("C_VerifySignatureInit", public, signature, len(signature))
        assert host.C_VerifySignatureUpdate(message, len(message)) == ck.CKR_OK
        assert host.C_VerifySignatureFinal() == code


def test_a_setting_lists_all_key_types(connect, name):
    slot = connect("openbao", OLD, list_all_key_types=True)
    slot.make_key(name)
    assert (host := slot.host((2, 40))).pair(name)[1] in host.find({})
