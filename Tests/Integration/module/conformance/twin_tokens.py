# SPDX-License-Identifier: Apache-2.0
"""Sends one seeded sequence of calls to our token and to SoftHSM, and compares the results."""

import random
from dataclasses import dataclass, replace

import material
import program_templates as programs
from cryptography.hazmat.primitives import keywrap, serialization

import cryptoki as ck

# The accepted differences, as the rows of functions.md begin.
TAKEN_ID = "A taken ID"
ONE_RESULT = "A search by label or ID"
OTHER_USAGES = "Usages that a template omits"
DEFAULT_ID = "A key pair without an ID"
IMPLIED_PUBLIC_KEY = "An imported or copied private key"
SHARED_NAMES = "A new label or ID of a private key"
SESSION_COPY = "A session copy of a token key"

SECRET, PRIVATE, PUBLIC = ck.CKO_SECRET_KEY, ck.CKO_PRIVATE_KEY, ck.CKO_PUBLIC_KEY
KEY_TYPES = {"AES": ck.CKK_AES, "EC": ck.CKK_EC, "RSA": ck.CKK_RSA}
REVERSE = {"ENCRYPT": "DECRYPT", "SIGN": "VERIFY", "WRAP": "UNWRAP"}
REVERSE |= {back: forth for forth, back in REVERSE.items()}
USAGES = {*REVERSE, "DERIVE"}
WRAPPING_KEY = bytes(range(32))
DATA = bytes(range(32, 64))


@dataclass(eq=False)
class Twin:
    """One object on both tokens. Twins with the same `value` have the same key."""

    handles: list[int]
    kind: int
    algorithm: str
    value: object
    # The true usages of its template.
    named: set[str]
    # Whether both tokens have the same key, and not only each its own.
    is_shared: bool
    # The token key of which it is a session copy.
    original: "Twin | None" = None


def outcome(call) -> tuple[ck.RV, object]:
    try:
        return ck.rv("OK"), call()
    except ck.Refused as refusal:
        return refusal.value, None


class TwinTokens:
    def __init__(self, ours: ck.Session, reference: ck.Session, seed: int):
        self.sessions = ours, reference
        self.ours, self.reference = self.sessions
        self.random = random.Random(seed)
        # Few names, so that they collide. Those of one run are its own, because names are unique in the whole KMS.
        self.labels = [f"twin-{seed}-{number}".encode() for number in range(4)]
        self.ids = [bytes([seed % 256, number]) for number in range(8)]
        self.twins: list[Twin] = []
        self.differences: set[str] = set()
        self.history: list[str] = []
        tool = self.attributes(SECRET, "AES") | {ck.CKA_VALUE: WRAPPING_KEY, ck.CKA_UNWRAP: True, ck.CKA_DERIVE: True}
        self.tools = [session.create(tool) for session in self.sessions]

    def run(self, count: int):
        steps = [self.generate_secret, self.generate_pair, self.import_secret, self.import_private_key]
        steps += [self.import_public_key, self.unwrap, self.derive]
        with_key = [self.copy, self.rename, self.rename, self.delete, self.delete, self.use, self.use, self.use]
        for _ in range(count):
            step = self.random.choice(steps + (with_key if self.twins else []))
            self.history.append(step.__name__)
            step(self.random.choice(self.twins)) if step in with_key else step()
            self.compare_names()
            self.find()

    # Choices

    def choose(self, table: dict):
        program = self.random.choice(sorted(table))
        self.names = self.random.choice(self.labels), self.random.choice(self.ids)
        self.history[-1] += f" as {program}: {table[program]} {self.names}"
        return table[program]

    def template(self, words: str) -> dict:
        return programs.template(words, *self.names)

    @staticmethod
    def attributes(kind: int, algorithm: str) -> dict:
        return {ck.CKA_CLASS: kind, ck.CKA_KEY_TYPE: KEY_TYPES[algorithm]}

    def read(self, twin: Twin, attribute: int, side: int = 0) -> bytes:
        return self.sessions[side].get(twin.handles[side], attribute)

    def is_token(self, twin: Twin) -> bool:
        return self.read(twin, ck.CKA_TOKEN) == b"\1"

    # Changes

    def change(self, call, kind: int, id: bytes | None, value: object, source: Twin | None = None) -> list | None:
        """Returns both results of `call(side)`, or None if it was refused. `id` is that of a token object."""
        holders = [
            twin
            for twin in self.twins
            if id and PUBLIC not in (kind, twin.kind) and self.is_token(twin) and self.read(twin, ck.CKA_ID) == id
        ]
        is_same_key = source in holders or (kind == PRIVATE and any(twin.value == value for twin in holders))
        code, result = outcome(lambda: call(0))
        if holders and not is_same_key:
            assert code == ck.rv("ATTRIBUTE_VALUE_INVALID"), "a second key got an ID"
            self.differences.add(TAKEN_ID)
            return None
        expected, other = outcome(lambda: call(1))
        assert code == expected
        return [result, other] if code == ck.rv("OK") else None

    def make(self, call, words: str, kind: int, algorithm: str, value: object = None):
        """`call(side, template)` creates one object. Without `value`, each token generates its own."""
        template = self.template(words)
        id = template.get(ck.CKA_ID) if template.get(ck.CKA_TOKEN) else None
        handles = self.change(lambda side: call(side, template), kind, id, value)
        if handles:
            named = USAGES & set(words.split())
            self.twins.append(Twin(handles, kind, algorithm, value or object(), named, value is not None))

    def generate_secret(self):
        def generate(side, template):
            return self.sessions[side].generate(ck.Mechanism(ck.CKM_AES_KEY_GEN), template | {ck.CKA_VALUE_LEN: 32})

        self.make(generate, self.choose(programs.GENERATED_SECRETS), SECRET, "AES")

    def generate_pair(self):
        algorithm, *halves = self.choose(programs.GENERATED_PAIRS)
        public, private = map(self.template, halves)
        if algorithm == "EC":
            mechanism = ck.Mechanism(ck.CKM_EC_KEY_PAIR_GEN)
            public[ck.CKA_EC_PARAMS] = material.OIDS["p256"]
        else:
            mechanism = ck.Mechanism(ck.CKM_RSA_PKCS_KEY_PAIR_GEN)
            public |= {ck.CKA_MODULUS_BITS: 2048, ck.CKA_PUBLIC_EXPONENT: b"\1\0\1"}
        value = object()
        pairs = self.change(
            lambda side: self.sessions[side].generate_pair(mechanism, public, private),
            PRIVATE,
            private.get(ck.CKA_ID),
            value,
        )
        for half, kind in enumerate((PUBLIC, PRIVATE) if pairs else ()):
            named = USAGES & set(halves[half].split())
            self.twins.append(Twin([pair[half] for pair in pairs], kind, algorithm, value, named, False))

    def create(self, words: str, kind: int, algorithm: str, value: object, parts: dict):
        whole = self.attributes(kind, algorithm) | parts
        self.make(lambda side, template: self.sessions[side].create(template | whole), words, kind, algorithm, value)

    def import_secret(self):
        value = self.random.randbytes(32)
        self.create(self.choose(programs.IMPORTED_SECRETS), SECRET, "AES", value, {ck.CKA_VALUE: value})

    def import_private_key(self):
        algorithm, words = self.choose(programs.IMPORTED_PRIVATE_KEYS)
        parts = material.ec_private() if algorithm == "EC" else material.rsa_private()
        self.create(words, PRIVATE, algorithm, algorithm, parts)

    def import_public_key(self):
        algorithm, words = self.choose(programs.IMPORTED_PUBLIC_KEYS)
        parts = material.ec_public() if algorithm == "EC" else material.rsa_public()
        self.create(words, PUBLIC, algorithm, algorithm, parts)

    def unwrap(self):
        if self.random.random() < 0.3:
            (algorithm, words), kind = self.choose(programs.UNWRAPPED_PRIVATE_KEYS), PRIVATE
            # SoftHSM 2.6 has RFC 5649 only under a number whose meaning differs between tokens.
            value, mechanisms = algorithm, (ck.CKM_AES_KEY_WRAP_KWP, ck.CKM_AES_KEY_WRAP_PAD)
            form = serialization.Encoding.DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
            wrapped = keywrap.aes_key_wrap_with_padding(WRAPPING_KEY, material.rsa_key(2048).private_bytes(*form))
        else:
            algorithm, words, kind = "AES", self.choose(programs.UNWRAPPED_SECRETS), SECRET
            value, mechanisms = self.random.randbytes(32), [ck.CKM_AES_KEY_WRAP] * 2
            wrapped = keywrap.aes_key_wrap(WRAPPING_KEY, value)

        def unwrap(side, template):
            whole = template | self.attributes(kind, algorithm)
            return self.sessions[side].unwrap(ck.Mechanism(mechanisms[side]), self.tools[side], wrapped, whole)

        self.make(unwrap, words, kind, algorithm, value)

    def derive(self):
        data = self.random.randbytes(32)
        parameter = ck.pointed(ck.CK_KEY_DERIVATION_STRING_DATA, pData=data, ulLen=len(data))

        def derive(side, template):
            whole = template | self.attributes(SECRET, "AES") | {ck.CKA_VALUE_LEN: 32}
            mechanism = ck.Mechanism(ck.CKM_AES_ECB_ENCRYPT_DATA, parameter)
            return self.sessions[side].derive(mechanism, self.tools[side], whole)

        self.make(derive, self.choose(programs.DERIVED_SECRETS), SECRET, "AES", data)

    def copy(self, twin: Twin):
        template = self.template(self.choose(programs.COPIES))
        id = template.get(ck.CKA_ID, self.read(twin, ck.CKA_ID)) if template[ck.CKA_TOKEN] else None
        handles = self.change(
            lambda side: self.sessions[side].copy(twin.handles[side], template), twin.kind, id, twin.value, twin
        )
        if handles:
            original = twin if self.is_token(twin) else twin.original
            self.twins.append(replace(twin, handles=handles, original=None if template[ck.CKA_TOKEN] else original))

    def rename(self, twin: Twin):
        template = self.template(self.choose(programs.CHANGES))
        id = template.get(ck.CKA_ID) if self.is_token(twin) else None
        self.change(lambda side: self.sessions[side].set(twin.handles[side], template), twin.kind, id, twin.value, twin)

    def delete(self, twin: Twin):
        self.history[-1] += f" {twin}"
        self.change(lambda side: self.sessions[side].destroy(twin.handles[side]), twin.kind, None, None)
        self.twins.remove(twin)
        for copy in [one for one in self.twins if one.original is twin]:
            if copy.kind != PUBLIC:
                code, _ = outcome(lambda: self.ours.copy(copy.handles[0], {ck.CKA_TOKEN: True, ck.CKA_ID: b""}))  # noqa: B023
                assert code == ck.rv("OBJECT_HANDLE_INVALID")
                self.differences.add(SESSION_COPY)
            self.delete(copy)

    # Comparisons

    def compare_names(self):
        """After an accepted difference, SoftHSM gets our value, so that later searches can be compared."""
        for twin in self.twins:
            for attribute in (ck.CKA_LABEL, ck.CKA_ID):
                ours, expected = (self.read(twin, attribute, side) for side in (0, 1))
                if ours == expected:
                    continue
                if attribute == ck.CKA_ID and twin.kind != SECRET and not expected and len(ours) == 20:
                    self.differences.add(DEFAULT_ID)
                elif twin is self.twins[-1] and self.history[-1].startswith("import_public") and not expected:
                    self.differences.add(IMPLIED_PUBLIC_KEY)
                else:
                    assert twin.kind == PUBLIC and self.history[-1].startswith("rename"), (twin, ours, expected)
                    self.differences.add(SHARED_NAMES)
                self.reference.set(twin.handles[1], {attribute: ours})

    def found(self, search: dict) -> tuple[list[Twin], list[Twin], list[int]]:
        """The results of both tokens, and the objects that only ours has."""
        ours, expected = ([h for h in s.find(search) if h != self.tools[n]] for n, s in enumerate(self.sessions))
        twins = [{twin.handles[side]: twin for twin in self.twins} for side in (0, 1)]
        extra = [handle for handle in ours if handle not in twins[0]]
        for handle in extra:
            assert ck.number(self.ours.get(handle, ck.CKA_CLASS)) == PUBLIC
            self.differences.add(IMPLIED_PUBLIC_KEY)
        return [twins[0][h] for h in ours if h in twins[0]], [twins[1][h] for h in expected], extra

    def find(self):
        ours, expected, _ = self.found({})
        assert set(ours) == set(expected)
        name = self.random.choice([{ck.CKA_LABEL: label} for label in self.labels] + [{ck.CKA_ID: i} for i in self.ids])
        chosen = {}
        for kind in (SECRET, PRIVATE, PUBLIC):
            ours, expected, extra = self.found(name | {ck.CKA_CLASS: kind, ck.CKA_TOKEN: True})
            assert set(ours) <= set(expected) and len(ours + extra) <= 1, name
            if len(ours) < len(expected):
                self.differences.add(ONE_RESULT)
                is_of_other_pair = PRIVATE in chosen and all(twin.value != chosen[PRIVATE].value for twin in expected)
                assert ours or extra or (kind == PUBLIC and is_of_other_pair), name
            if ours:
                chosen[kind] = ours[0]
        if PRIVATE in chosen and PUBLIC in chosen:
            assert chosen[PRIVATE].value == chosen[PUBLIC].value, f"the halves of {name} are of different pairs"

    def use(self, twin: Twin):
        cbc, pkcs1 = ck.Mechanism(ck.CKM_AES_CBC, bytes(16)), ck.Mechanism(ck.CKM_RSA_PKCS)
        signing = {"AES": ck.Mechanism(ck.CKM_AES_CMAC), "EC": ck.Mechanism(ck.CKM_ECDSA), "RSA": pkcs1}[twin.algorithm]
        size = {"AES": 16, "EC": 64, "RSA": 256}[twin.algorithm]
        uses = {
            "ENCRYPT": lambda session, key: session.encrypt(cbc, key, DATA),
            "DECRYPT": lambda session, key: session.decrypt(cbc, key, DATA),
            "SIGN": lambda session, key: session.sign(signing, key, DATA),
            "VERIFY": lambda session, key: session.verify(signing, key, b"\1" * size, DATA),
        }
        for usage in {SECRET: uses, PRIVATE: ["SIGN"], PUBLIC: ["VERIFY"]}[twin.kind]:
            self.history.append(f"  {usage} with {twin}")
            (code, ours), (expected_code, expected) = (
                outcome(lambda: uses[usage](session, key))  # noqa: B023, it runs at once
                for session, key in zip(self.sessions, twin.handles, strict=True)
            )
            is_promised = (
                not twin.named or usage in twin.named or (twin.kind == SECRET and REVERSE[usage] in twin.named)
            )
            if code == ck.rv("KEY_FUNCTION_NOT_PERMITTED") != expected_code and not is_promised:
                self.differences.add(OTHER_USAGES)
                continue
            assert code == expected_code
            if usage == "VERIFY" or (twin.is_shared and twin.algorithm != "EC"):
                assert ours == expected
