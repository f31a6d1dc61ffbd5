"""An API key that is pasted at pkcs11-tool's prompt, which passes on only 127 characters."""

import base64
import os
import pty
import subprocess
import termios
from contextlib import suppress

from kms import P256_KEY
from processes import PATIENCE, wait_until


def paste(binaries, environment, pin: str) -> str:
    terminal, tools_side = pty.openpty()
    command = ["pkcs11-tool", "--module", binaries.module, "--login", "--list-objects"]
    with subprocess.Popen(command, env=environment, stdin=tools_side, stdout=tools_side, stderr=tools_side) as tool:
        os.close(tools_side)
        screen = b""
        is_pasted = False
        # Reading fails when the tool has exited.
        with suppress(OSError):
            while chunk := os.read(terminal, 4096):
                screen += chunk
                # The prompt discards earlier input when it turns the echo off.
                if b"PIN: " in screen and not is_pasted:
                    wait_until(lambda: not termios.tcgetattr(terminal)[3] & termios.ECHO, "the prompt")
                    os.write(terminal, f"{pin}\n".encode())
                    is_pasted = True
        tool.wait(timeout=PATIENCE)
    os.close(terminal)
    return screen.decode()


def test_a_new_api_key_fits(binaries, kms, module_env):
    assert "Private Key Object" in paste(binaries, module_env, kms.api_key)


def test_a_long_api_key_gets_the_cause_and_a_way_around(binaries, kms, module_env, tmp_path):
    group = kms.json("key", "show", P256_KEY)["group_id"]
    request = {"name": "long", "secret_size": 64, "add_groups": {group: ["SIGN"]}, "default_group": group}
    app = kms.ask("POST", "/sys/v1/apps", request)["app_id"]
    secret = kms.ask("GET", f"/sys/v1/apps/{app}/credential")["credential"]["secret"]
    api_key = base64.b64encode(f"{app}:{secret}".encode()).decode()
    screen = paste(binaries, module_env, api_key)
    assert "pkcs11-tool's prompt drops" in screen and "enter file:/path" in screen and api_key[:127] not in screen
    (tmp_path / "api-key").write_text(api_key)
    (tmp_path / "api-key").chmod(0o600)
    assert "Private Key Object" in paste(binaries, module_env, f"file:{tmp_path}/api-key")
