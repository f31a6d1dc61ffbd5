"""A published chain and a second KMS count only if they fit the site."""

from fleet import backends
from managed import pem

from certificates import HOST
from processes import output_of, run
from services.custom_nginx import CustomNginx, http, server
from tls_material import make_key, written

pytestmark = backends("fortanix")


def test_another_sites_published_chain_is_not_followed(web, tmp_path):
    web.add_site()
    web.start()
    chains = tmp_path / "chains"
    chains.mkdir()
    written(chains / "app-aserracorp-com.crt", pem(web.ca.issue("shop.example.com", make_key())))
    publisher = CustomNginx(tmp_path / "publisher", web.env, None)
    block = server(publisher.port, *web.pair("localhost"), f"location /chains/ {{ alias {chains}/; }}")
    web.env["SSL_CERT_FILE"] = str(tmp_path / "ca.pem")
    with publisher.configure("user root;" + http(block)):
        url = f"https://localhost:{publisher.port}/chains"
        output = web.adopt(web.enroll(), "--chain-url", url, "--no-timer")
    assert "no chain for its names and key type" in output and "Follow the chain" not in output
    assert "chainURL" not in web.sites()[0] and web.uses_kms()


def test_a_second_kms_without_the_key_fails_status(web, tmp_path):
    web.add_site()
    web.start()
    web.adopt(web.enroll())
    second = web.kms.twin(tmp_path / "second")
    second.start()
    web.callback(second.stop)
    web.settings.write_text(web.settings.read_text().replace(f'"{web.kms.url}"', f'"{web.kms.url}", "{second.url}"'))

    def failover() -> str:
        command = (web.binaries.kmsctl, "status", "--nginx-conf", web.nginx.configuration)
        lines = output_of(run(*command, env=web.env, check=False)).splitlines()
        return next(line for line in lines if line.startswith("failover"))

    assert failover().split()[1] == "ok"
    second.run_kmsctl("key", "disable", *web.keys(), "--yes")
    assert failover().split()[1] == "failure" and f"it cannot sign for {HOST}" in failover()
