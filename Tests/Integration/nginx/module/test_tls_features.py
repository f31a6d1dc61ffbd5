"""The TLS features of NGINX's http module work in handshakes that pause."""

import socket
import ssl
from contextlib import suppress
from functools import partial

import pytest

from certificates import HOST
from clients.tls_client import connect, get, visit
from kms import P256_KEY, RSA_KEY
from processes import PATIENCE, output_of, run, wait_until
from services.custom_nginx import PAGE, server
from services.ocsp_responder import OCSPResponder
from services.overlap import assert_handshakes_overlap, overlapping

pytestmark = pytest.mark.slow

REQUEST = b"GET /report HTTP/1.0\r\n\r\n"


def report(variables):
    return f'location = /report {{ return 200 "{variables}"; }}'


def fetch_report(port, context, name=HOST, session=None):
    with connect(port, context, name, session) as connection:
        return get(connection, "/report")


def s_client(nginx, *options, request=REQUEST):
    command = ["openssl", "s_client", "-connect", f"127.0.0.1:{nginx.port}", "-ign_eof", "-verify_return_error"]
    return output_of(run(*command, "-CAfile", nginx.authority.certificate, *options, input=request, check=False))


def curl(nginx, *options):
    command = ["curl", "--silent", "--show-error", "--cacert", nginx.authority.certificate]
    address = ["--resolve", f"{HOST}:{nginx.port}:127.0.0.1", f"https://{HOST}:{nginx.port}/"]
    return output_of(run(*command, *address, "--write-out", " HTTP/%{http_version}", *options))


def test_sni_changes_server_and_key(nginx, distant, contexts, kms, authority):
    sites = [server(nginx.port, *nginx.file_key())]
    for key in (RSA_KEY, P256_KEY):
        certificate = authority.issue(kms.public_key_file(key), f"sni-{key}", host=f"{key}.test")
        more = f"server_name {key}.test; {report('$server_name $ssl_protocol')}"
        sites.append(server(nginx.port, nginx.kms_key(key)[0], certificate, more))
    nginx.serve(*sites)
    names = [f"{RSA_KEY}.test", f"{P256_KEY}.test"]
    clients = [partial(fetch_report, nginx.port, context, name) for name in names for context in contexts]
    expected = [f"{name} {version}" for name in names for version in ("TLSv1.2", "TLSv1.3")]
    assert [client() for client in clients] == expected
    assert overlapping(distant, clients) == expected


def test_http2(nginx, distant):
    nginx.serve(nginx.site(listen="http2"))
    client = partial(curl, nginx, "--http2")
    assert [client(), *overlapping(distant, [client] * 4)] == [f"{PAGE} HTTP/2"] * 5


def test_proxy_protocol(nginx, distant, contexts):
    nginx.serve(nginx.site(report("$proxy_protocol_addr"), listen="proxy_protocol"))

    def client(context):
        plain = socket.create_connection(("127.0.0.1", nginx.port), timeout=PATIENCE)
        plain.sendall(b"PROXY TCP4 192.0.2.7 192.0.2.8 50000 443\r\n")
        with context.wrap_socket(plain, server_hostname=HOST) as connection:
            return get(connection, "/report")

    clients = [partial(client, context) for context in contexts * 2]
    assert [clients[0](), *overlapping(distant, clients)] == ["192.0.2.7"] * 5


def test_deferred_accept(nginx, distant, contexts):
    nginx.serve(nginx.site(listen="deferred"))
    assert_handshakes_overlap(distant, nginx.port, contexts)


def test_hello_retry_request(nginx, distant, contexts):
    """The first ClientHello has no key share for P-384."""
    nginx.serve(nginx.site(f"ssl_ecdh_curve secp384r1; {report('$ssl_protocol $ssl_curve')}"))
    client = partial(fetch_report, nginx.port, contexts[1])
    assert [client(), *overlapping(distant, [client] * 4)] == ["TLSv1.3 secp384r1"] * 5


def test_client_hello_in_pieces(nginx, distant, contexts):
    nginx.serve(nginx.site(), nginx.file_site())

    def client(context):
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        tls = context.wrap_bio(incoming, outgoing, server_hostname=HOST)
        with socket.create_connection(("127.0.0.1", nginx.port), timeout=PATIENCE) as plain:
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                with suppress(ssl.SSLWantReadError):
                    tls.do_handshake()
                    return tls.version()
                for size in (3, 50, -1):
                    if piece := outgoing.read(size):
                        plain.sendall(piece)
                        # After this request, the worker has read the piece.
                        assert visit(nginx.file_port, context).error is None
                received = plain.recv(65536)
                assert received
                incoming.write(received)

    assert client(contexts[0]) == "TLSv1.2"
    assert overlapping(distant, [partial(client, context) for context in contexts]) == ["TLSv1.2", "TLSv1.3"]


@pytest.mark.parametrize(
    "directives", ["", "ssl_session_tickets off; ssl_session_cache shared:sessions:1m;"], ids=["ticket", "cache"]
)
def test_sessions_of_paused_handshakes_resume_while_the_kms_hangs(nginx, distant, contexts, directives):
    nginx.serve(nginx.site(directives + report("$ssl_session_reused")))
    assert visit(nginx.port, contexts[0]).error is None
    connections = overlapping(distant, [partial(connect, nginx.port, context) for context in contexts])
    distant.hang()
    for connection in connections:
        with connection:
            assert get(connection, "/report") == "."
            assert fetch_report(nginx.port, connection.context, session=connection.session) == "r"


def test_early_data(nginx, distant, contexts, tmp_path):
    nginx.serve(nginx.site("ssl_early_data on;" + report("early=$ssl_early_data;")))
    assert_handshakes_overlap(distant, nginx.port, contexts)
    session, request = tmp_path / "session", tmp_path / "request"
    request.write_bytes(REQUEST)
    assert "early=;" in s_client(nginx, "-sess_out", session)
    resume = partial(s_client, nginx, "-sess_in", session, "-early_data", request)
    accepted = resume(request=b"")
    # The request was sent only as early data. $ssl_early_data is empty if NGINX has already read the Finished.
    assert "Early data was accepted" in accepted and "early=" in accepted

    # A reload replaces the ticket key, so the early data arrives with a full handshake.
    nginx.reload(by_signal=True)
    assert visit(nginx.port, contexts[0]).error is None
    for rejected in overlapping(distant, [resume] * 2):
        assert "Early data was rejected" in rejected and "early=;" in rejected


def test_client_certificates_with_ocsp(nginx, distant, contexts, authority):
    key, certificate = nginx.file_key("client", "clientAuth")
    for context in contexts:
        context.load_cert_chain(certificate, key)
    with OCSPResponder(authority, certificate) as responder:
        verify = f"ssl_verify_client on; ssl_client_certificate {authority.certificate};"
        ocsp = f"ssl_ocsp leaf; ssl_ocsp_responder {responder.url};"
        nginx.serve(nginx.site(verify + ocsp + report("$ssl_client_verify")))
        clients = [partial(fetch_report, nginx.port, context) for context in contexts * 2]
        assert [clients[0](), *overlapping(distant, clients)] == ["SUCCESS"] * 5

        responder.is_revoked = True
        for refused in overlapping(distant, [partial(visit, nginx.port, context) for context in contexts]):
            assert "400 Bad Request" in refused.error
    assert nginx.error_log().count("certificate revoked") == 2


def test_ocsp_stapling(nginx, distant, authority):
    """NGINX sends its request to the responder from inside the first handshake."""
    with OCSPResponder(authority, nginx.kms_key()[1]) as responder:
        stapling = f"ssl_stapling on; ssl_stapling_responder {responder.url};"
        nginx.serve(nginx.site(f"{stapling} ssl_trusted_certificate {authority.certificate};"))
        clients = [partial(s_client, nginx, "-status", version) for version in ("-tls1_2", "-tls1_3")]
        wait_until(lambda: "Cert Status: good" in clients[0](), "a stapled response")
        for output in overlapping(distant, clients):
            assert "Cert Status: good" in output and PAGE in output


def test_the_engine_name_cloudhsm(nginx, distant, contexts):
    nginx.provider.rename(nginx.provider.with_name("cloudhsm.so"))
    nginx.serve(nginx.site(), engine="cloudhsm")
    assert_handshakes_overlap(distant, nginx.port, contexts)


def test_the_module_does_not_use_the_numbers_of_handshake_states(nginx_module):
    """They differ between OpenSSL 3.0 and 3.5, so a module that compares them would block after an upgrade."""
    imports = output_of(run("nm", "--dynamic", "--undefined-only", nginx_module))
    assert "SSL_state_string_long" in imports and "SSL_get_state" not in imports
