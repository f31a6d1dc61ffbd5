"""The console of a large KMS: what a page asks for does not grow with the number of groups and apps."""

import pytest
from playwright.sync_api import expect

pytestmark = pytest.mark.slow

# More than the server takes in one filter.
MANY = 70
PAGES = {"overview": "Overview", "groups": "Groups", "keys": "Security Objects", "apps": "Apps"}


@pytest.fixture
def crowd(kms):
    """Makes many groups, and an app in each besides one that is in all of them, whose id it answers."""

    def make() -> str:
        groups = [kms.ask("POST", "/sys/v1/groups", {"name": f"group {n:02}"})["group_id"] for n in range(MANY)]
        for number, group in enumerate(groups):
            kms.ask("POST", "/sys/v1/apps", {"name": f"app {number:02}", "add_groups": [group]})
        return kms.ask("POST", "/sys/v1/apps", {"name": "everywhere", "add_groups": groups})["app_id"]

    return make


def traffic(visitor, place: str) -> tuple[int, int]:
    """How many requests a page sends to the API, and the bytes of the answers."""
    answered = []
    page = visitor.page
    page.goto("about:blank")
    page.on("requestfinished", answered.append)
    visitor.go(place, PAGES[place])
    page.wait_for_load_state("networkidle")
    page.remove_listener("requestfinished", answered.append)
    asked = [request for request in answered if "/sys/v1/" in request.url or "/crypto/v1/" in request.url]
    return len(asked), sum(request.sizes()["responseBodySize"] for request in asked)


def test_many_groups_and_apps(visitor, crowd):
    before = {place: traffic(visitor, place) for place in PAGES}
    app = crowd()
    after = {place: traffic(visitor, place) for place in PAGES}
    assert {place: requests for place, (requests, _) in after.items()} == {
        place: requests for place, (requests, _) in before.items()
    }
    # The overview shows numbers, and names only a few; the others have pages of rows, and a choice of all groups.
    assert after["overview"][1] - before["overview"][1] < MANY

    visitor.go(f"apps/{app}", "everywhere")
    groups = visitor.page.get_by_role("region", name="Groups").locator("tbody tr")
    expect(groups).to_have_count(MANY)
    expect(groups.filter(has_text="group ")).to_have_count(MANY)
