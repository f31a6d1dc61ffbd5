# SPDX-License-Identifier: Apache-2.0
"""kmsd caches the SQL statements of some lists. A list has the same result with and without that cache."""

import json
from urllib.parse import urlencode

import pytest

pytestmark = pytest.mark.slow

KEYS = "/crypto/v1/keys"


def test_more_kinds_of_filters_than_the_cache_holds(app):
    names = [f"key {number}" for number in range(10)]
    for name in names:
        app.expect(201, "POST", KEYS, {"name": name, "obj_type": "AES", "key_size": 128})

    def found(wanted: list[str], repeats: int, limit: int) -> list[str]:
        condition = {"$and": [{"$or": [{"name": {"$eq": name}} for name in wanted]}] + [{"key_size": 128}] * repeats}
        query = urlencode({"filter": json.dumps(condition), "sort": "name:asc", "limit": limit})
        return [key["name"] for key in app.expect(200, "GET", f"{KEYS}?{query}").json()]

    for count in range(1, 10):
        for repeats in range(10):
            assert found(names[:count], repeats, limit=100) == names[:count]
            assert found(names[-count:], repeats, limit=1) == [names[-count]]
