"""A token that logs in with the machine's identity. kmsd has none, so it has its API key in the configuration."""

from contextlib import ExitStack

import pytest
from any_backend import environment
from life_cycle import TaskRole
from managed import Manager, kind

from clients.client_token import ClientToken
from services import azure_identity, google_identity
from services.jwt_issuer import AUDIENCE, Issuer
from tls_material import written


@pytest.fixture(scope="module")
def identity(backend, tmp_path_factory):
    """Settings and variables."""
    server = backend.server
    with ExitStack() as stack:
        if kind(backend) == "aws":
            role = stack.enter_context(TaskRole(server, 3600))
            yield {}, {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{role.url}/container"}
        elif kind(backend) == "azure":
            server.managed_identities = [azure_identity.Principal(["*"])]
            yield {"managed_identity": True}, {}
        elif kind(backend) == "google":
            server.machine = google_identity.Principal()
            yield {"metadata_server": True}, {}
        elif kind(backend) == "fortanix":
            yield {"api_key": backend.pin}, {}
        else:
            issuer = Issuer()
            policy = 'path "transit/*" { capabilities = ["create", "read", "update", "delete", "list"] }'
            server.ask("POST", "sys/policies/acl/all", {"policy": policy})
            server.ask("POST", "sys/auth/jwt", {"type": "jwt"})
            server.ask("POST", "auth/jwt/config", {"jwt_validation_pubkeys": issuer.public_key, "default_role": "all"})
            role = {"role_type": "jwt", "bound_audiences": AUDIENCE, "user_claim": "sub", "token_policies": "all"}
            server.ask("POST", "auth/jwt/role/all", role)
            file = written(tmp_path_factory.mktemp("jwt") / "token", issuer.issue().encode())
            yield {"auth": "jwt", "jwt_file": str(file)}, {}


@pytest.fixture
def configure(binaries, backend, identity, tmp_path):
    def configure(**settings) -> ClientToken:
        env = environment(backend, tmp_path, **identity[0], **settings) | identity[1]
        return ClientToken(binaries.module, "configured", env | {"GNUTLS_PIN": "configured"}, "Backend")

    return configure


@pytest.fixture
def token(configure, tmp_path):
    (tmp_path / "objects").mkdir()
    return configure(object_dir=str(tmp_path / "objects"))


@pytest.fixture
def leaves_nothing(binaries, backend, tmp_path):
    admin = Manager(binaries, backend, tmp_path / "admin")

    def private_keys():
        return {key["kid"] for key in admin.json("key", "list") if "nginx_store" in key}

    before = private_keys()
    yield
    assert private_keys() == before
