"""After a rotation, our engine takes the version of a label that matches the certificate. The clouds are mocks."""

import pytest
from any_backend import PARAMS
from managed import Manager

from processes import run
from services.custom_nginx import CustomNginx, http, server


# AWS cannot rotate a key pair.
@pytest.mark.parametrize("backend", [one for one in PARAMS if one.values[0] != "aws"], indirect=True)
def test_nginx_and_doctor_pass(binaries, nginx_module, backend, authority, tmp_path):
    kmsctl = Manager(binaries, backend, tmp_path / "kmsctl")
    kmsctl.generate("site")
    (tmp_path / "site.pub").write_text(kmsctl("key", "show", "site", "--public-key"))
    certificate = authority.issue(tmp_path / "site.pub", f"versions-{kmsctl.kind}")
    for _ in range(2):
        kmsctl("key", "rotate", "site")
    (tmp_path / "kms.so").symlink_to(binaries.module.with_name("libkms_openssl.so"))
    environment = kmsctl.env | {"OPENSSL_MODULES": str(tmp_path), "KMS_PKCS11_MODULE": str(binaries.module)}
    nginx = CustomNginx(tmp_path / "nginx", environment, nginx_module)
    nginx.configure(http(server(nginx.port, "engine:pkcs11:label_site", certificate))).test()
    run(binaries.kmsctl, "doctor", "--nginx-conf", nginx.configuration, env=environment)
