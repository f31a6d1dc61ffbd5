"""Attributes, templates, parameters and wrapping."""

import hashlib

import pytest
from cryptography.hazmat.primitives.keywrap import aes_key_unwrap_with_padding, aes_key_wrap_with_padding
from ml_dsa_keys import (
    MESSAGE,
    PRIVATE,
    PUBLIC,
    SEED,
    SETS,
    pkcs8,
    private_key,
    private_template,
    public_template,
    spki,
    stored,
)
from ml_dsa_slot import NEW, OLD, refused

import cryptoki as ck

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("openssl", [OLD, NEW])]

KEY = private_key().public_key()
SET = {ck.CKA_PARAMETER_SET: SETS[65]}
READABLE = {ck.CKA_EXTRACTABLE: True, ck.CKA_SENSITIVE: False}
AES = {ck.CKA_CLASS: ck.CKO_SECRET_KEY, ck.CKA_KEY_TYPE: ck.CKK_AES, ck.CKA_VALUE: bytes(32)}


@pytest.fixture
def host(connect, openssl):
    return connect("dsm", openssl).host()


@pytest.mark.parametrize("kind", ["dsm", "openbao"])
def test_attributes(connect, name, kind, openssl):
    slot = connect(kind, openssl)
    slot.import_key(name, pkcs8(private_key()), *slot.manageable)
    host = slot.host()
    public, private = host.pair(name)
    common = SET | {ck.CKA_PUBLIC_KEY_INFO: spki(KEY), ck.CKA_DERIVE: False}
    common[ck.CKA_ID] = hashlib.sha1(KEY.public_bytes_raw()).digest() if kind == "dsm" else f"{name}/1"
    for key, expected in [
        (public, common | public_template() | {ck.CKA_VERIFY: True, ck.CKA_ENCRYPT: False}),
        (private, common | PRIVATE | {ck.CKA_SIGN: True, ck.CKA_DECRYPT: False, ck.CKA_SENSITIVE: True}),
    ]:
        for attribute, value in expected.items():
            assert host.get(key, attribute) == ck.encoded(value), ck.ATTRIBUTE_NAMES[attribute]
    for attribute in (ck.CKA_SEED, ck.CKA_VALUE):
        assert host.query(private, attribute)[0] == ck.CKR_ATTRIBUTE_SENSITIVE
    with refused("(ATTRIBUTE_READ_ONLY|ACTION_PROHIBITED)"):
        host.set(private, {ck.CKA_PARAMETER_SET: SETS[44]})


def test_only_the_seed_is_readable(host, name):
    private = host.create(private_template() | stored(name) | READABLE)
    assert host.get(private, ck.CKA_SEED) == SEED
    assert host.query(private, ck.CKA_VALUE)[0] == ck.CKR_ATTRIBUTE_SENSITIVE


def test_copy_and_destroy(host, name):
    private = host.create(private_template() | stored(name))
    copy = host.copy(private, stored(f"{name}-copy"))
    host.destroy(private)
    assert host.find({ck.CKA_LABEL: name}) == []
    KEY.verify(host.sign(copy, MESSAGE), MESSAGE)


def test_a_stored_public_key_verifies(host, name):
    host.verify(host.create(public_template() | stored(name)), private_key().sign(MESSAGE), MESSAGE)
    public, private = host.generate_pair(SET | stored(f"{name}-pair"), stored(f"{name}-pair"))
    signature = host.sign(private, MESSAGE)
    host.destroy(private)
    host.verify(public, signature, MESSAGE)


def test_a_generated_session_key(host):
    public, private = host.generate_pair(SET, {})
    assert ck.number(host.get(private, ck.CKA_KEY_GEN_MECHANISM)) == ck.CKM_ML_DSA_KEY_PAIR_GEN
    host.verify(public, host.sign(private, MESSAGE), MESSAGE)
    public, private = host.generate_pair(SET, READABLE)
    assert spki(private_key(65, host.get(private, ck.CKA_SEED)).public_key()) == host.get(
        public, ck.CKA_PUBLIC_KEY_INFO
    )


def test_local_keys_need_openssl_35(connect, openssl):
    host = connect("dsm", openssl, session_keys="local").host()
    for use in [
        lambda: host.verify(host.create(public_template()), private_key().sign(MESSAGE), MESSAGE),
        lambda: KEY.verify(host.sign(host.create(private_template()), MESSAGE, context=b"c"), MESSAGE, b"c"),
        lambda: host.sign(host.generate_pair(SET, {})[1], MESSAGE),
    ]:
        if openssl == NEW:
            use()
        else:
            with refused("FUNCTION_NOT_SUPPORTED"):
                use()
    assert ("needs OpenSSL 3.5" in host.log()) == (openssl == OLD)


def test_invalid_templates(host, name):
    for code, template in [
        ("TEMPLATE_INCOMPLETE", PRIVATE | SET | {ck.CKA_VALUE: bytes(4032)}),
        ("TEMPLATE_INCOMPLETE", PRIVATE | {ck.CKA_SEED: SEED}),
        ("TEMPLATE_INCOMPLETE", PUBLIC | SET),
        *[("ATTRIBUTE_VALUE_INVALID", private_template() | {ck.CKA_VALUE: bytes(length)}) for length in (7, 4032)],
        ("ATTRIBUTE_VALUE_INVALID", private_template(65, bytes(32)) | {ck.CKA_PUBLIC_KEY_INFO: spki(KEY)}),
        ("PARAMETER_SET_NOT_SUPPORTED", private_template() | {ck.CKA_PARAMETER_SET: 4}),
        ("ATTRIBUTE_VALUE_INVALID", private_template() | {ck.CKA_PARAMETER_SET: b"\2"}),
        ("ATTRIBUTE_VALUE_INVALID", public_template(44) | SET),
        ("ATTRIBUTE_VALUE_INVALID", public_template(65, spki(KEY))),
        *[("ATTRIBUTE_VALUE_INVALID", private_template(65, bytes(length))) for length in (0, 31, 33)],
    ]:
        with refused(code):
            host.create(template | stored(name))
    for code, public, private in [
        ("TEMPLATE_INCOMPLETE", {}, {}),
        ("ATTRIBUTE_READ_ONLY", SET, {ck.CKA_SEED: SEED}),
        ("(ATTRIBUTE_READ_ONLY|TEMPLATE_INCONSISTENT)", SET, {ck.CKA_PARAMETER_SET: SETS[44]}),
        ("TEMPLATE_INCONSISTENT", SET | {ck.CKA_KEY_TYPE: ck.CKK_EC}, {}),
        *[("PARAMETER_SET_NOT_SUPPORTED", {ck.CKA_PARAMETER_SET: number}, {}) for number in (0, 65, ck.UNAVAILABLE)],
    ]:
        with refused(code):
            host.generate_pair(public | stored(name), private | stored(name))
    assert host.find({ck.CKA_LABEL: name}) == []


def test_invalid_mechanisms(host, name):
    private = host.create(private_template() | stored(name))
    for code, parameter in [
        ("MECHANISM_PARAM_INVALID", {"context": bytes(256)}),
        ("MECHANISM_PARAM_INVALID", {"context": b"c", "ulContextLen": ck.UNAVAILABLE}),
        ("MECHANISM_PARAM_INVALID", {"ulContextLen": 1}),
        ("MECHANISM_PARAM_INVALID", {"hedgeVariant": ck.CKH_DETERMINISTIC_REQUIRED}),
        ("MECHANISM_PARAM_INVALID", {"hedgeVariant": 3}),
        ("MECHANISM_PARAM_INVALID", {"raw": bytes(23)}),
        ("MECHANISM_INVALID", {"kind": ck.CKM_HASH_ML_DSA_SHA256}),
        ("KEY_TYPE_INCONSISTENT", {"kind": ck.CKM_EDDSA}),
    ]:
        with refused(code):
            host.begin("C_SignInit", private, **parameter)
    with refused("KEY_TYPE_INCONSISTENT"):
        host.sign(host.create(AES), MESSAGE)


def test_a_small_buffer_does_not_change_the_message(host, name):
    host.begin("C_SignInit", host.create(private_template() | stored(name)))
    with refused("BUFFER_TOO_SMALL"):
        host.output("C_Sign", MESSAGE, len(MESSAGE), capacity=3308)
    KEY.verify(host.output("C_Sign", MESSAGE, len(MESSAGE)), MESSAGE)


def test_message_functions_keep_the_context(host, name):
    host.begin("C_MessageSignInit", host.create(private_template() | stored(name)), context=b"c")
    host.begin("C_MessageVerifyInit", host.pair(name)[0], context=b"c")
    for message in (MESSAGE, bytes(70_000), b""):
        signature = host.output("C_SignMessage", None, 0, message, len(message))
        KEY.verify(signature, message, b"c")
        assert host.C_VerifyMessage(None, 0, message, len(message), signature, len(signature)) == ck.CKR_OK


@pytest.mark.parametrize("is_stored", [True, False])
def test_wrap_and_unwrap(host, name, is_stored):
    aes = host.create(AES | {ck.CKA_TOKEN: is_stored})
    wrapped = aes_key_wrap_with_padding(bytes(32), pkcs8(private_key()))
    private = host.unwrap(aes, wrapped, PRIVATE | stored(name) | {ck.CKA_EXTRACTABLE: True})
    assert ck.number(host.get(private, ck.CKA_PARAMETER_SET)) == SETS[65]
    KEY.verify(host.sign(private, MESSAGE), MESSAGE)
    assert aes_key_unwrap_with_padding(bytes(32), host.wrap(aes, private)) == pkcs8(private_key())
    with refused("KEY_UNEXTRACTABLE"):
        host.wrap(aes, host.generate_pair(SET, {})[1])
    with refused("(WRAPPED_KEY_INVALID|TEMPLATE_INCONSISTENT)"):
        host.unwrap(aes, wrapped, PRIVATE | stored(f"{name}-ec") | {ck.CKA_KEY_TYPE: ck.CKK_EC})
