# SPDX-License-Identifier: Apache-2.0
"""The token gives SoftHSM's results, except for the differences that functions.md lists."""

import os
import re
from pathlib import Path

import twin_tokens

import cryptoki as ck
from clients.client_token import softhsm_token
from documents import DOCUMENTS

SOFTHSM = Path("/usr/lib/softhsm/libsofthsm2.so")


def test_seeded_sequences(session, tmp_path, size):
    token = softhsm_token(SOFTHSM, tmp_path)
    os.environ["SOFTHSM2_CONF"] = token.env["SOFTHSM2_CONF"]
    library = ck.Library(SOFTHSM)
    ck.check(library.C_Initialize(None), "C_Initialize")
    reference = library.open(library.slots()[0])
    reference.login(token.pin)
    seen = set()
    for seed in range(size(short=6, whole=24)):
        tokens = twin_tokens.TwinTokens(session, reference, seed)
        try:
            tokens.run(50)
        except (AssertionError, ck.Refused):
            print(f"Seed {seed}:", *tokens.history, sep="\n  ")
            raise
        seen |= tokens.differences
        for one in (session, reference):
            while left := one.find():
                one.destroy(left[0])
    table = (DOCUMENTS / "functions.md").read_text().partition("## Differences from SoftHSM")[2].partition("\n## ")[0]
    assert seen == set(re.findall(r"^\| (?!case )([^|]+?) \|", table, re.MULTILINE))
