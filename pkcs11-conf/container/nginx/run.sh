#!/bin/sh
# Writes the key file and the certificates that the variables hold to where nginx.conf looks for them, and becomes the
# command that it is given. It prints none of them.
set -eu

fail() {
    echo "run.sh: $1" >&2
    exit 1
}

# store VARIABLE FILE WHAT: a file that is already there, such as a mounted one, serves without the variable.
store() {
    eval "value=\${$1:-}"
    if [ -z "$value" ]; then
        [ -r "$2" ] || fail "$1 is not set. Put $3 there, as PEM text."
        return
    fi
    case $value in
        *-----BEGIN\ *-----END\ *) ;;
        *) fail "$1 holds no PEM text (-----BEGIN …). Put $3 there." ;;
    esac
    # Some tools put PEM text on one line, with \n between its parts.
    printf '%b\n' "$value" >"$2"
}

umask 022
mkdir -p /run/kms /run/nginx /run/tls/private ||
    fail '/run cannot be written. For a read-only container add --tmpfs /run:mode=1777.'

authorities=/etc/ssl/certs/ca-certificates.crt
if [ -n "${CLUSTER_CERT:-}" ]; then
    authorities=/opt/cloudhsm/etc/customerCA.crt
    store CLUSTER_CERT $authorities "the KMS's certificate authority"
    # The module then trusts no other authority.
    export SSL_CERT_FILE=$authorities
fi
# For commands that come later, by `podman exec`.
ln -sf $authorities /run/kms/authorities.crt
if [ "${1:-}" = nginx ]; then
    store SERVER_CERT /etc/pki/nginx/server.crt 'the certificate of the web server'
fi
umask 077
store FAKE_PEM /etc/pki/nginx/private/server.key 'the key file that `kmsctl key reference` writes'
unset FAKE_PEM SERVER_CERT CLUSTER_CERT

# NGINX itself starts with a key of another type than the certificate's, and then fails each handshake.
if [ "${1:-}" = nginx ]; then
    certified=$(openssl x509 -in /etc/pki/nginx/server.crt -noout -pubkey) || fail 'SERVER_CERT holds no certificate.'
    named=$(openssl pkey -engine cloudhsm -in /etc/pki/nginx/private/server.key -pubout) ||
        fail 'the key cannot be used, as the lines above say. Check FORTANIX_API_ENDPOINT, CLUSTER_CERT, CLOUDHSM_PIN and FAKE_PEM.'
    [ "$named" = "$certified" ] ||
        fail 'SERVER_CERT is not for the key of FAKE_PEM. Put the certificate of that key there, before those of authorities.'
fi

exec "$@"
