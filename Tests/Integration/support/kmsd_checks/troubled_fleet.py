"""Four sites on four web servers: web1 is current, web2 stale, web3 failing, and web4 silent."""

from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from backends.reported_fleet import ReportedFleet
from kmsd_checks.fake_clock import own_clock

HOUR = 3600
CAUSE = "NGINX has not loaded the key reference"


class TroubledFleet(ReportedFleet):
    def __init__(self, kms, clock, group: str):
        super().__init__(kms, group)
        self.api = self.add_site("api.example.com", age_days=25)
        self.mail = self.add_site("mail.example.com", renewal="manual", age_days=160, days=365)
        self.shop = self.add_site("shop.example.com", age_days=58)
        self.www = self.add_site("www.example.com", "example.com")
        self.servers = {name: self.add_server(name) for name in ("web1", "web2", "web3", "web4")}
        self.renewer = self.add_renewer()
        clock.advance(-HOUR)
        self.servers["web4"].report([self.mail.entry()], host="web4.internal")
        clock.advance(HOUR)
        self.replaced = self.renew(self.shop)
        api, shop, www = self.api.entry(), self.shop.entry(), self.www.entry()
        self.servers["web1"].report(host="web1.internal")
        self.servers["web2"].report([api, self.shop.entry(self.replaced, state="outdated"), www], host="web2.internal")
        failing = self.www.entry(state="handshake-fails", failure=True, cause=CAUSE)
        self.servers["web3"].report([api, shop, failing], host="web3.internal")
        self.renewer.report([api, shop, www], host="kms.internal")

    def pages(self) -> dict[str, str]:
        """The console's addresses and titles."""
        return {
            "fleet": "Sites & Servers",
            "fleet?show=servers": "Sites & Servers",
            f"fleet/site?key={self.shop.key}": "shop.example.com",
            f"fleet/server?app={self.servers['web3'].app_id}": "web3",
        }


@contextmanager
def troubled_fleet(kms, folder: Path, group: str = "sites") -> Iterator[TroubledFleet]:
    with own_clock(kms, folder) as clock, closing(TroubledFleet(kms, clock, group)) as fleet:
        yield fleet
