"""An authenticator app: OATH Toolkit computes its codes, and ZBar is its camera."""

import time
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

from processes import run, wait_until


def current_step() -> int:
    return int(time.time()) // 30


def scan(picture: Path) -> str:
    """The secret in a picture of a QR code."""
    uri = urlsplit(
        run("zbarimg", "--nodbus", "--quiet", "--raw", "-Sdisable", "-Sqrcode.enable", picture).stdout.decode()
    )
    assert (uri.scheme, uri.netloc) == ("otpauth", "totp")
    return parse_qs(uri.query)["secret"][0]


class Authenticator:
    def __init__(self, secret: str):
        self.secret = secret
        self.step = 0

    def code_at(self, step: int) -> str:
        return run("oathtool", "--totp", "--base32", f"--now=@{step * 30}", self.secret).stdout.decode().strip()

    def next(self) -> str:
        """An unused code. Two are available without waiting, because kmsd accepts the next step."""
        self.step = max(self.step + 1, current_step())
        wait_until(lambda: self.step <= current_step() + 1, "the next code", timeout=60)
        return self.code_at(self.step)

    def wrong(self) -> str:
        valid = {self.code_at(current_step() + offset) for offset in range(-1, 4)}
        return min({str(digit) * 6 for digit in range(10)} - valid)
