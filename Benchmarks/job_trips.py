# SPDX-License-Identifier: Apache-2.0
"""The round trips of whole jobs, as a relay counts them. The jobs are those of the tests."""

import os
from collections.abc import Callable

import filling
from backends import Kms, KmsdKms
from clients.pkcs11_tool import PKCS11Tool
from remote_token import behind_p11_kit
from services.trip_counter import TripCounter
from sites import P256, with_private_key
from testbed import Testbed
from tokens import KEY, softhsm_token
from trip_jobs import CALLS, Client

MANY_KEYS = 10_000

Setup = Callable[[Testbed], Client]


def _client(bed: Testbed, kms: Kms) -> Client:
    kms.sites(P256, [KEY])
    counter = bed.enter_context(TripCounter())
    token = kms.token(counter.port_for(kms.server.port), session_keys="local")
    return Client(token.module, token.pin, os.environ | token.environment, counter, bed.new_directory())


def kmsd(bed: Testbed) -> Client:
    return _client(bed, bed.kmsd)


def full_kmsd(bed: Testbed) -> Client:
    filling.make_keys(bed.kmsd.server, MANY_KEYS, lambda number: {"name": f"key-{number}", **KmsdKms.KINDS[P256]})
    return kmsd(bed)


def openbao(bed: Testbed) -> Client:
    return _client(bed, bed.openbao)


def softhsm(bed: Testbed) -> Client:
    directory, counter = bed.new_directory(), bed.enter_context(TripCounter())
    local = softhsm_token(with_private_key(P256, "site", directory).key, directory)
    token = behind_p11_kit(local, counter.port_for, bed, directory)
    return Client(token.module, token.pin, os.environ | token.environment, counter, directory)


def _pkcs11_tool(client: Client) -> int:
    return client.pkcs11_tool(PKCS11Tool(client.module, client.environment).objects(client.pin)["Private", KEY])


PROGRAMS: dict[str, Callable[[Client], int]] = {
    "pkcs11-tool": _pkcs11_tool,
    "libp11": lambda client: client.libp11(KEY),
    "our provider": lambda client: client.provider(f"kms:{KEY}"),
}


def of_program(name: str, setup: Setup, bed: Testbed) -> list[float]:
    return [PROGRAMS[name](setup(bed))]


def of_calls(job: str, setup: Setup, bed: Testbed) -> list[float]:
    return [setup(bed).calls(job, CALLS[job][1])]
