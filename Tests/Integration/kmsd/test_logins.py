"""Logins at a running kmsd: floods of failures, and what the console learns about the API."""

import json
import uuid
from contextlib import closing
from types import SimpleNamespace

import pytest

from kmsd_api import basic
from processes import free_port

LOGIN = "/sys/v1/session/auth"


def test_a_flood_of_unknown_names_is_summarized_when_kmsd_stops(new_kms):
    kms = new_kms()
    kms.start()
    api_key = kms.make_app("web")
    with closing(kms.connect()) as client:
        for _ in range(300):
            client.authorization = basic(f"{uuid.uuid4()}:guess")
            client.expect(401, "POST", LOGIN)
        client.authorization = f"Basic {api_key}"
        assert client.expect(200, "POST", LOGIN).headers["Cache-Control"] == "no-store"
    assert kms.stop() == 0
    log = kms.log.read_text()
    assert log.count("login failed") == 50 and log.count("more logins failed") == 1
    kms.start()
    (text,) = kms.sql("SELECT json_group_array(json(record)) FROM audit WHERE record LIKE '%Login failed%'")
    records = sorted((record["message"], record["client_ip"]) for record in json.loads(text))
    assert records == [("Login failed", "127.0.0.1")] * 50 + [("Login failed 250 more times", "127.0.0.1")]
    kms.verify()


@pytest.mark.parametrize("on_all_addresses", [False, True])
def test_a_console_on_its_own_address_learns_that_of_the_api(new_kms, rest_client, on_all_addresses):
    kms = new_kms(initialize=False)
    kms.initialize("--host", "kms.example.com")
    console, public = SimpleNamespace(port=free_port(), ca_file=kms.ca_file), free_port()
    kms.arguments = ["--set", f"console.listen=127.0.0.1:{console.port}"]
    if on_all_addresses:
        kms.arguments += ["--listen", f"0.0.0.0:{public}"]
    kms.start()
    with closing(rest_client(console, basic(f"{kms.admin}:{kms.password}"))) as browser:
        endpoint = browser.expect(200, "POST", "/console/session").json()["api_endpoint"]
    assert endpoint == (f"https://kms.example.com:{public}" if on_all_addresses else kms.url)
