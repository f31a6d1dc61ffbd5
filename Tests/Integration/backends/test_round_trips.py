# SPDX-License-Identifier: Apache-2.0
"""Each job takes the protocol's minimum of round trips, as a relay counts them."""

from pathlib import Path

import pytest
from any_backend import environment
from managed import kind

from clients.pkcs11_tool import PKCS11Tool
from processes import run
from services.trip_counter import TripCounter
from trip_jobs import CALLS, Client

# For pkcs11-tool, libp11, and the provider with a key reference and with a label. Five are TCP, TLS, login, search and
# signature. libp11 lists both keys, which only kmsd describes in one response.
TRIPS = {
    "fortanix": (5, 5, 5, 5),
    # The module waits for the revocation of its token.
    "openbao": (6, 8, 6, 6),
    "vault": (6, 8, 6, 6),
    # AWS cannot search for an ID, and has separate requests for a key's state, public key, aliases and tags.
    "aws": (11, 11, 8, 8),
    "azure": (5, 9, 5, 6),
    "google": (5, 9, 5, 6),
}


@pytest.fixture
def client(binaries, backend, public_keys, tmp_path):
    with TripCounter() as counter:

        def make(**settings) -> Client:
            variables = {
                name: counter.redirect(value) for name, value in environment(backend, tmp_path, **settings).items()
            }
            file = Path(variables["KMS_PKCS11_CONF"])
            file.write_text(counter.redirect(file.read_text()))
            return Client(binaries.module, backend.pin, variables, counter, tmp_path)

        yield make


@pytest.mark.parametrize("has_api_key", [False, True], ids=["pin", "pin_and_api_key"])
def test_start_sign_and_exit(client, backend, binaries, env, tmp_path, has_api_key):
    key_id = PKCS11Tool(binaries.module, env).objects(backend.pin)["Private", "p256"]
    reference = tmp_path / "p256.key"
    one = client(**({"api_key": backend.pin} if has_api_key else {}))
    run(
        binaries.kmsctl,
        "key",
        "reference",
        "p256",
        "--output",
        reference,
        "--api-key-file",
        one.pin_file,
        env=one.environment,
    )
    jobs = [(one.pkcs11_tool, key_id), (one.libp11, "p256"), (one.provider, reference), (one.provider, "kms:p256")]
    for (program, key), goal in zip(jobs, TRIPS[kind(backend)], strict=True):
        assert 5 <= program(key, goal) <= goal, key


@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
@pytest.mark.parametrize("job", CALLS)
def test_calls(client, job):
    goal = CALLS[job][1]
    assert 0 < client(session_keys="local").calls(job, goal) <= goal
