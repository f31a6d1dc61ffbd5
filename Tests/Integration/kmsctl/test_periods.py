"""Each credential or right that has an end stops working there."""

from tls_material import written

DAY = 86_400


def test_a_replaced_api_key(kms_clock, admin, kms, tmp_path):
    name = "rotating"
    admin.done("app", "create", name, "--group", kms.group)
    old = written(tmp_path / "old", admin.done("app", "show-key", name).out.encode())
    admin.done("app", "reset-key", name, "--keep-old", "2m", "--output", tmp_path / "new")
    admin.done("key", "list", "--api-key-file", old)
    kms_clock.advance(122)
    assert "old_key_valid_until" not in admin.done("app", "show-key", name, "--json").json
    assert admin("key", "list", "--api-key-file", old).code == 4
    admin.done("key", "list", "--api-key-file", tmp_path / "new")


def test_a_server_files_right_to_import(kms_clock, kms, group):
    file = group.add_server("web1")

    def login(key: str) -> int:
        return kms.send("POST", "/sys/v1/session/auth", authorization=f"Basic {file[key]}")[0]

    assert (login("setup_api_key"), login("api_key")) == (200, 200)
    kms_clock.advance(DAY + 2)
    assert (login("setup_api_key"), login("api_key")) == (401, 200)


def test_an_approval_request(kms_clock, admin, kms, group):
    key = group.add_key("ca")
    admin.done("group", "update", group.name, "--approver", kms.admin)
    path = f"/crypto/v1/keys/{admin.done('key', 'show', key, '--json').json['kid']}"
    request = kms.ask("POST", "/sys/v1/approval_requests", {"method": "DELETE", "operation": path})["request_id"]
    assert kms.send("GET", f"/sys/v1/approval_requests/{request}")[0] == 200
    kms_clock.advance(7 * DAY + 2)
    assert kms.send("POST", f"/sys/v1/approval_requests/{request}/approve")[0] == 404
