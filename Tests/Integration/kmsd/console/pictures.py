"""Makes the pictures of the page about the console anew, from a KMS of its own: `make pictures`."""

import base64
import math
import re
import sys
import tempfile
from pathlib import Path

from playwright.sync_api import Browser, Route

from certificates import Authority, make_rsa_key, public_half
from clients.browser import Visitor, chromium
from kms import KMS, Binaries, running_kms
from kmsd_checks.people import Person
from kmsd_checks.troubled_fleet import troubled_fleet

ROOT = Path(__file__).resolve().parents[4]
PLACE = ROOT / "docs/kms/console"
SITES = {"shop.example.com": 140, "www.example.com": 95, "mail.example.com": 60, "api.example.com": 38}


def fill(kms: KMS, directory: Path):
    """A small company: four sites, somebody who was refused, and two keys that need the approval of two people."""
    authority = Authority(directory / "ca")
    web, payments = (kms.ask("POST", "/sys/v1/groups", {"name": name})["group_id"] for name in ("web", "payments"))
    for site, count in SITES.items():
        private_key = make_rsa_key(directory / f"{site}.pem")
        kms.run_kmsctl("key", "import", f"{site}-key", "--file", private_key, "--group", "web")
        certificate = authority.issue(public_half(private_key), site)
        kms.run_kmsctl("cert", "import", f"{site}-cert", "--file", certificate, "--group", "web")
        app = kms.ask("POST", "/sys/v1/apps", {"name": site, "add_groups": [web]})["app_id"]
        secret = kms.ask("GET", f"/sys/v1/apps/{app}/credential")["credential"]["secret"]
        authorization = "Basic " + base64.b64encode(f"{app}:{secret}".encode()).decode()
        body = {"key": {"name": f"{site}-key"}, "hash_alg": "SHA256", "data": base64.b64encode(b"handshake").decode()}
        for _ in range(count):
            kms.ask("POST", "/crypto/v1/sign", body, authorization)
    alice = Person(kms, "ACCOUNTADMINISTRATOR", email="alice@example.com")
    bob = Person(kms, "ACCOUNTMEMBER", {web: ["GROUPAUDITOR"]}, email="bob@example.com")
    assert bob.is_refused("DELETE", "/crypto/v1/keys/" + kms.json("key", "show", "shop.example.com-key")["kid"])
    terminals = [
        kms.ask("POST", "/crypto/v1/keys", {"name": name, "obj_type": "AES", "key_size": 256, "group_id": payments})[
            "kid"
        ]
        for name in ("terminal-1", "terminal-2")
    ]
    admin = kms.ask("GET", f"/sys/v1/users?user_email={kms.admin}")[0]["user_id"]
    policy = {"quorum": {"n": 2, "members": [{"user": admin}, {"user": alice.id}]}}
    kms.ask("PATCH", f"/sys/v1/groups/{payments}", {"approval_policy": policy})
    successors = {"quorum": {"n": 1, "members": [{"user": admin}, {"user": bob.id}]}}
    for operation, change, text in (
        (f"/crypto/v1/keys/{terminals[0]}", {"enabled": False}, "Out of order"),
        (f"/sys/v1/groups/{payments}", {"approval_policy": successors}, "Bob takes over from me"),
    ):
        draft = {"method": "PATCH", "operation": operation, "body": change, "description": text}
        request = alice.ask("POST", "/sys/v1/approval_requests", draft)["request_id"]
        alice.ask("POST", f"/sys/v1/approval_requests/{request}/approve")


def spread(route: Route):
    """The KMS is a minute old: its uses are spread over the day, so that the chart looks like one of every day."""
    response = route.fetch()
    answer = response.json()
    buckets = answer["time"]["buckets"]
    if len(buckets) > 2:
        weights = [
            1.2 - math.cos(2 * math.pi * (place + 4) / 24) + 0.3 * math.sin(place * 2.1)
            for place in range(len(buckets))
        ]
        total = sum(bucket["doc_count"] for bucket in buckets)
        for bucket, weight in zip(buckets, weights, strict=True):
            bucket["doc_count"] = round(total * weight / sum(weights))
    route.fulfill(response=response, json=answer)


def save(browser: Browser, picture: bytes, path: Path):
    """As WebP, which the browser writes itself."""
    page = browser.new_page()
    text = page.evaluate(
        """async (png) => {
            const image = new Image();
            image.src = `data:image/png;base64,${png}`;
            await image.decode();
            const canvas = document.createElement("canvas");
            [canvas.width, canvas.height] = [image.width, image.height];
            canvas.getContext("2d").drawImage(image, 0, 0);
            return canvas.toDataURL("image/webp", 0.85).split(",")[1];
        }""",
        base64.b64encode(picture).decode(),
    )
    path.write_bytes(base64.b64decode(text))
    page.close()


def main(build: Path):
    binaries = Binaries(module=build / "libkms_pkcs11.so", kmsd=build / "kmsd", kmsctl=build / "kmsctl")
    PLACE.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory() as name, running_kms(binaries, Path(name) / "kms") as kms, chromium() as browser:
        fill(kms, Path(name))
        for theme, places in {
            "light": {"overview": "Overview", "key": "shop.example.com-key", "approvals": "Approvals"},
            "dark": {"audit?time=day": "Audit Log"},
        }.items():
            visitor = Visitor(browser, kms, color_scheme=theme, viewport={"width": 1280, "height": 800})
            visitor.page.route("**/sys/v1/stats/**", spread)
            visitor.sign_in()
            for place, title in places.items():
                if place == "key":
                    place = f"keys/{kms.json('key', 'show', title)['kid']}"
                visitor.go(place, title)
                visitor.complete()
                visitor.page.mouse.move(0, 0)
                file = PLACE / f"{re.split('[/?]', place)[0]}.webp"
                save(browser, visitor.page.screenshot(animations="disabled"), file)
            visitor.close()
        with troubled_fleet(kms, Path(name)):
            visitor = Visitor(browser, kms, viewport={"width": 1280, "height": 800})
            visitor.sign_in()
            visitor.go("fleet", "Sites & Servers")
            visitor.page.mouse.move(0, 0)
            save(browser, visitor.page.screenshot(animations="disabled"), PLACE / "fleet.webp")
            visitor.close()


if __name__ == "__main__":
    main(Path(sys.argv[1]))
