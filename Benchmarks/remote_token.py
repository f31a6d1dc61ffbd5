# SPDX-License-Identifier: Apache-2.0
"""A token behind p11-kit's server, which is the usual way to use a PKCS#11 token on another machine."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from processes import free_port, wait_until
from servers import Program
from testbed import Testbed
from tokens import Token

# Starts a relay to a port, and returns its own.
Relay = Callable[[int], int]


def behind_p11_kit(token: Token, relay: Relay | None, bed: Testbed, directory: Path) -> Token:
    address = directory / "server.socket"
    options = ["--foreground", "--provider", str(token.module), "--name", str(address), f"pkcs11:token={token.label}"]
    bed.own(Program(["p11-kit", "server", *options], directory / "p11-kit.log", token.environment))
    wait_until(address.exists, "p11-kit's server")
    if relay:
        address = _at_distance(address, relay, bed, directory)
    client = next(Path("/usr/lib").glob("*/pkcs11/p11-kit-client.so"))
    return replace(token, module=client, environment={"P11_KIT_SERVER_ADDRESS": f"unix:path={address}"})


def _at_distance(server: Path, relay: Relay, bed: Testbed, directory: Path) -> Path:
    """p11-kit has only Unix sockets, so socat joins them to the relay, as SSH would."""
    port, near = free_port(), directory / "client.socket"
    far_end = [f"TCP-LISTEN:{port},bind=127.0.0.1,fork,nodelay", f"UNIX:{server}"]
    bed.own(Program(["socat", "-d", "-d", *far_end], directory / "far.log")).wait_for("listening")
    near_end = [f"UNIX-LISTEN:{near},fork", f"TCP:127.0.0.1:{relay(port)},nodelay"]
    bed.own(Program(["socat", *near_end], directory / "near.log"))
    wait_until(near.exists, "socat")
    return near
