"""A final deletion also respects the keys that NGINX uses outside its adopted sites."""

import pytest
from fleet import backends
from managed import pem

from certificates import HOST
from processes import output_of
from tls_material import key_der, make_key, written

pytestmark = [pytest.mark.slow, backends("fortanix")]


def test_a_key_behind_an_engine_uri(web):
    key = make_key()
    chain = written(web.root / "own.crt", pem(web.ca.issue(HOST, key)))
    web.add_site("adopted.test")
    web.start()
    web.adopt(web.enroll())
    web.kms.json("key", "import", web.name, "--file", written(web.folder / "key", key_der(key)), "--group", web.name)
    web.add_site(files=(f"engine:pkcs11:label_{web.name}", chain))
    web.nginx.reload()
    web("sync")
    for delay in ([], ["--after=1s"]):
        refusal = web.kms.run_kmsctl("key", "delete", web.name, "--yes", *delay, check=False)
        assert refusal.returncode == 1 and "these servers still use" in output_of(refusal)
    web.kms.json("key", "generate", other := f"{web.name}-unused", "--type=ec", "--group", web.name)
    web.kms.json("key", "delete", other, "--yes")


def test_a_key_behind_a_variable(web):
    web.add_site("adopted.test")
    web.start()
    web.adopt(web.enroll())
    web.add_site(files=("/srv/$ssl_server_name.key", "/srv/$ssl_server_name.crt"))
    web.nginx.reload()
    web("sync")
    web.kms.json("key", "generate", web.name, "--type=ec", "--group", web.name)
    refusal = web.kms.run_kmsctl("key", "delete", web.name, "--yes", check=False)
    assert refusal.returncode == 1 and "cannot identify" in output_of(refusal)
    web.kms.json("key", "delete", web.name, "--yes", "--force")
