"""The life of a site: adoption, renewal and deployment."""

import uuid

import pytest
from any_backend import backend  # noqa: F401
from fleet import Site
from key_file_host import Host


@pytest.fixture
def site(binaries, nginx_module, backend, pebble, tmp_path):
    """A key with a renewal machine."""
    with Site(binaries, nginx_module, backend, pebble, tmp_path, f"www-{uuid.uuid4().hex[:8]}") as site:
        yield site


@pytest.fixture
def web(binaries, nginx_module, backend, tmp_path):
    with Host(binaries, nginx_module, backend, tmp_path) as web:
        yield web


@pytest.fixture
def fleet(site):
    """Three servers: with the defaults, with the setting `keys`, and without a key cache."""
    assert "certificate renewed" in site.renew()
    for settings in ({}, {"keys": [site.key]}, {"cache_ttl": 0}):
        site.add_server(**settings)
    return site
