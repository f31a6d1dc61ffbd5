# SPDX-License-Identifier: Apache-2.0
"""Requests that are sent once: writes, and the end of a session."""

import os
import time

import pytest

import cryptoki as ck
from module_host import PRIVATE, SECRET
from platforms.libraries import OLD_LIBCURLS, with_libcurl

CREATE, LOGIN, END = "POST /crypto/v1/keys", "POST /sys/v1/session/auth", "POST /sys/v1/session/terminate"


@pytest.fixture(params=[None, *(pytest.param(version, marks=pytest.mark.slow) for version in OLD_LIBCURLS)])
def writer(request, host):
    return host(variables=with_libcurl(request.param) if request.param else {})


@pytest.mark.parametrize("end", ["close", "reset"])
def test_a_lost_response_creates_one_key(writer, server, site, end):
    label = os.urandom(6).hex()
    server.spoil(lambda exchange: (exchange.kms_answer(), getattr(exchange, end)()), CREATE, times=1)
    assert writer.find(label=label) == []
    with pytest.raises(ck.Refused, match="CKR_DEVICE_ERROR"):
        writer.generate(label=label)
    assert "the object may exist" in writer.log()
    writer.logout()
    writer.login(pin=writer.pin)
    assert sum(key["name"].startswith(label) for key in site.kms.json("key", "list")) == 1
    assert len(writer.find(label=label, kind=SECRET)) == 1


def test_a_kms_that_was_not_reached_has_created_nothing(writer, server):
    server.refuse()
    with pytest.raises(ck.Refused, match="CKR_DEVICE_ERROR"):
        writer.generate(label=os.urandom(6).hex())
    assert "may exist" not in writer.log()
    server.heal()


def test_a_closed_connection_fails_no_write(writer, server):
    server.drop_connections()
    assert writer.generate(label=os.urandom(6).hex())


def test_only_a_connection_that_has_just_answered_gets_a_write(host, server):
    """A firewall can forget an idle one without a word."""
    writer = host()
    writer.find(label="missing")
    kept = set(server.connections)
    writer.generate(label=os.urandom(6).hex())
    assert set(server.connections) == kept
    time.sleep(1.1)
    writer.generate(label=os.urandom(6).hex())
    assert set(server.connections) - kept


@pytest.mark.parametrize("fault", [None, "close", "wait"])
def test_the_next_session_follows_an_unconfirmed_end(writer, server, fault):
    writer.find(label="missing")
    kept = set(server.connections)
    if fault:
        server.spoil(lambda exchange: getattr(exchange, fault)(), END)
    writer.close()
    writer.open()
    writer.login(pin=writer.pin)
    writer.find(label="missing too")
    routes = [request.route for request in server.requests if "session" in request.route]
    # On a busy machine, the module can see the connection close before it leaves. Then it tries again.
    ends = max(1, server.count(END)) if fault == "close" else 1
    assert routes == [LOGIN, *[END] * ends, LOGIN]
    assert (set(server.connections) == kept) == (fault is None)
    server.heal()


def test_the_public_key_takes_no_restored_private_key_along(host, site):
    writer, label = host(), os.urandom(6).hex()
    public, private = writer.generate_pair(label=label)
    writer.destroy(key=private)
    site.kms.run_kmsctl("key", "restore", label)
    writer.destroy(key=public)
    other = host()
    assert other.sign(key=other.find(label=label, kind=PRIVATE)[0])
