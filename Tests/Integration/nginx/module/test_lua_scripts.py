"""Lua scripts run inside and beside handshakes that pause."""

import re
from functools import partial

import pytest

from clients.tls_client import handshakes, visit
from processes import run
from services.overlap import assert_handshakes_overlap, paused

pytestmark = pytest.mark.slow

LUA = "".join(f"load_module /usr/lib/nginx/modules/{name}_module.so;" for name in ("ndk_http", "ngx_http_lua"))

LIBCRYPTO = """init_by_lua_block {
    require("ffi").cdef[[
        void *EVP_PKEY_CTX_new(void *key, void *engine);
        void EVP_PKEY_CTX_free(void *context);
        int EVP_PKEY_sign_init(void *context);
        int EVP_PKEY_sign(void *context, char *signature, size_t *length, const char *digest, size_t digest_length);
        void ERR_new(void);
        void ERR_set_error(int library, int reason, const char *format, ...);
        unsigned long ERR_peek_error(void);
    ]]
}"""


def test_a_script_yields_before_the_signature(nginx, distant, contexts):
    script = 'ssl_certificate_by_lua_block { ngx.sleep(0.01) ngx.log(ngx.NOTICE, "script resumed") }'
    nginx.serve(nginx.site(script), main=LUA)
    assert_handshakes_overlap(distant, nginx.port, contexts, 8)
    assert nginx.error_log().count("script resumed") == 9


def test_a_script_chooses_a_kms_key(nginx, distant, contexts):
    key, certificate = nginx.kms_key()
    script = f"""ssl_certificate_by_lua_block {{
        local ssl = require("ngx.ssl")
        assert(ssl.clear_certs())
        assert(ssl.set_cert(assert(ssl.parse_pem_cert([[{certificate.read_text()}]]))))
        assert(ssl.set_priv_key(assert(ssl.parse_pem_priv_key([[{key.read_text()}]]))))
    }}"""
    nginx.serve(nginx.site(), nginx.file_site(script), main=LUA)
    assert_handshakes_overlap(distant, nginx.file_port, contexts)


def test_no_connection_enters_the_interpreter_while_a_script_signs(nginx, distant, contexts):
    script = f"""ssl_certificate_by_lua_block {{
        local ffi = require("ffi")
        local key = assert(require("ngx.ssl").parse_pem_priv_key([[{nginx.kms_key()[0].read_text()}]]))
        local context = ffi.C.EVP_PKEY_CTX_new(key, nil)
        local signature, length = ffi.new("char[100]"), ffi.new("size_t[1]", 100)
        assert(ffi.C.EVP_PKEY_sign_init(context) == 1)
        ngx.log(ngx.NOTICE, "script: signing")
        assert(ffi.C.EVP_PKEY_sign(context, signature, length, string.rep("x", 32), 32) == 1)
        ngx.log(ngx.NOTICE, "script: signed")
        ffi.C.EVP_PKEY_CTX_free(context)
    }}"""
    nginx.serve(LIBCRYPTO, nginx.site(), nginx.file_site(script), main=LUA)
    assert_handshakes_overlap(distant, nginx.port, contexts)
    distant.latency = 0.05
    assert [one.error for one in handshakes(8, nginx.file_port, contexts)] == [None] * 8
    assert re.findall(r"script: (\w+)", nginx.error_log()) == ["signing", "signed"] * 8


def test_an_openssl_error_of_another_connection_does_not_fail_a_paused_handshake(nginx, distant, contexts):
    """The request uses no TLS, because NGINX would clear the error queue before it writes the response."""
    script = f"""server {{
        listen 127.0.0.1:{nginx.file_port};
        location / {{
            content_by_lua_block {{
                local C = require("ffi").C
                C.ERR_new()
                C.ERR_set_error(128, 1, nil)
                ngx.print(tostring(C.ERR_peek_error() ~= 0))
            }}
        }}
    }}"""
    nginx.serve(LIBCRYPTO, nginx.site(), script, main=LUA)
    assert visit(nginx.port, contexts[0]).error is None
    with paused(distant, [partial(visit, nginx.port, context) for context in contexts]) as clients:
        assert run("curl", "--silent", f"http://127.0.0.1:{nginx.file_port}/").stdout == b"true"
    assert [client.result().error for client in clients] == [None, None]
