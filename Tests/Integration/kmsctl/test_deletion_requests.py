"""What `kmsctl key delete` costs for each further key."""

import pytest

from kms import sum_metric


@pytest.mark.parametrize("options", [[], ["--now"]])
def test_a_key_takes_at_most_four_requests(admin, kms, name, options):
    def requests() -> int:
        return sum_metric(kms.read("GET", "/metrics").decode(), "kmsd_requests_total")

    def cost(count: int) -> int:
        keys = [f"{name}-{count}-{number}" for number in range(count)]
        for key in keys:
            fields = {"name": key, "obj_type": "EC", "elliptic_curve": "NistP384", "group_id": kms.group_id}
            kms.ask("POST", "/crypto/v1/keys", fields)
            signature = {"key": {"name": key}, "hash_alg": "SHA384", "data": "AAAA"}
            kms.ask("POST", "/crypto/v1/sign", signature, f"Basic {kms.api_key}")
        before = requests()
        assert admin.done("key", "delete", *keys, "--yes", *options).all.count("was last used") == count
        return requests() - before

    assert cost(5) - cost(2) <= 3 * 4
