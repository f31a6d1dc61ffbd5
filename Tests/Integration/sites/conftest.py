"""The life of a site: adoption, renewal and deployment."""

import uuid

import pytest
from any_backend import backend  # noqa: F401
from fleet import Site
from renewer_host import RenewerHost
from server_group import ServerGroup


@pytest.fixture
def group(binaries, nginx_module, backend, pebble, tmp_path):
    with ServerGroup(binaries, nginx_module, backend, tmp_path, pebble) as group:
        yield group


@pytest.fixture
def site(group):
    """A key with a renewal machine."""
    with Site(group, f"www-{uuid.uuid4().hex[:8]}") as site:
        yield site


@pytest.fixture
def hosts(binaries, nginx_module, backend, tmp_path):
    """A group without Pebble."""
    with ServerGroup(binaries, nginx_module, backend, tmp_path) as group:
        yield group


@pytest.fixture
def web(hosts, tmp_path):
    return hosts.add_host(tmp_path)


@pytest.fixture
def fleet(site):
    """Three servers: with the defaults, with the setting `keys`, and without a key cache."""
    assert "certificate renewed" in site.renew()
    for settings in ({}, {"keys": [site.key]}, {"cache_ttl": 0}):
        site.add_server(**settings)
    return site


@pytest.fixture
def host(binaries, pebble, tmp_path):
    """A renewer's machine without NGINX, before `renewer setup`."""
    with RenewerHost(binaries, pebble, tmp_path) as host:
        yield host


@pytest.fixture
def set_up_host(host):
    host.setup()
