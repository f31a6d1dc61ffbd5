"""After wrong PINs the KMS responds with 429 and a time to wait. The module waits if the call has that time.

The server in front of kmsd gives that response, because kmsd's own first wait is over after a second.
"""

import cryptoki as ck
import pytest
from kms import wrong_secret
from processes import NEVER

pytestmark = pytest.mark.slow

LOGIN = "POST /sys/v1/session/auth"


def throttled(seconds: int):
    headers = {"Content-Type": "text/plain", "Retry-After": str(seconds)}
    return lambda exchange: exchange.send(429, headers, b"Too many failed logins")


def refused(host, pin: str, value: str):
    with pytest.raises(ck.Refused, match=value):
        host.login(pin=pin)


def test_the_wait_is_within_the_call(host, server, site):
    one = host(is_logged_in=False, retry_timeout_millis=NEVER * 1000)
    refused(one, wrong_secret(site.pin), "CKR_PIN_INCORRECT")
    server.spoil(throttled(1), LOGIN, times=1)
    asked = server.count(LOGIN)
    # The right PIN gets in: late, and without an error.
    one.login(pin=site.pin)
    assert server.count(LOGIN) - asked == 2


def test_a_wait_that_is_too_long(host, server, site):
    one = host(is_logged_in=False)
    refused(one, wrong_secret(site.pin), "CKR_PIN_INCORRECT")
    server.spoil(throttled(NEVER), LOGIN)
    asked = server.count(LOGIN)
    refused(one, site.pin, "CKR_PIN_LOCKED")
    assert server.count(LOGIN) - asked == 1
    line = one.log().splitlines()[-1]
    assert "the KMS throttles this app's logins after wrong PINs" in line
    assert "429 Too many failed logins" in line and "retry after" in line
    # A program that gave no wrong PIN is not told that its PIN is locked.
    refused(host(is_logged_in=False), site.pin, "CKR_DEVICE_ERROR")
