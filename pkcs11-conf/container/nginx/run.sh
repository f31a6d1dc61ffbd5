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
        [ -r "$2" ] || fail "$1 is not set. Set it to $3, as PEM text."
        return
    fi
    case $value in
        *-----BEGIN\ *-----END\ *) ;;
        *) fail "$1 contains no PEM text (-----BEGIN …). Set it to $3." ;;
    esac
    # Some tools put PEM text on one line, with \n between its parts.
    printf '%b\n' "$value" >"$2"
}

# reference NAME: prints a key reference for the key with this label, as `kmsctl key reference` does. It has no public
# key, so the container does not start unless it reaches the KMS.
reference() {
    label=$(printf %s "$1" | od -An -v -tx1 | tr -d '\n' | tr ' ' %)
    echo '-----BEGIN PKCS#11 PROVIDER URI-----'
    printf '%s\n' 'asn1=SEQUENCE:parts' '[parts]' 'format=VISIBLE:PKCS\#11 Provider URI v1.0' \
        "uri=UTF8:pkcs11:object=$label;type=private" |
        openssl asn1parse -genconf /dev/stdin -noout -out /dev/stdout | openssl base64
    echo '-----END PKCS#11 PROVIDER URI-----'
}

umask 022
mkdir -p /run/kms /run/nginx /run/tls/private ||
    fail '/run is not writable. For a read-only container, add --tmpfs /run:mode=1777.'

authorities=/etc/ssl/certs/ca-certificates.crt
if [ -n "${CLUSTER_CERT:-}" ]; then
    authorities=/opt/cloudhsm/etc/customerCA.crt
    store CLUSTER_CERT $authorities "the CA certificate of the KMS"
    # The module then trusts no other authority.
    export SSL_CERT_FILE=$authorities
fi
# For commands that come later, by `podman exec`.
ln -sf $authorities /run/kms/authorities.crt
if [ "${1:-}" = nginx ]; then
    store SERVER_CERT /etc/pki/nginx/server.crt 'the certificate of the web server'
fi
umask 077
key=/etc/pki/nginx/private/server.key
source=FAKE_PEM
settings='FORTANIX_API_ENDPOINT, CLUSTER_CERT, CLOUDHSM_PIN'
[ "${KMS_PKCS11_BACKEND:-}" != aws ] || settings='AWS_REGION, the policies of the role and the key,'
if [ -z "${FAKE_PEM:-}" ] && [ -n "${KMS_PKCS11_KEYS:-}" ]; then
    # A mounted key file takes precedence; the one of an earlier start has the same text.
    generated=$(reference "$(printf %s "${KMS_PKCS11_KEYS%%,*}" | sed 's/^ *//; s/ *$//')")
    if [ ! -e $key ] || [ "$(cat $key)" = "$generated" ]; then
        source=KMS_PKCS11_KEYS
        [ -e $key ] || FAKE_PEM=$generated
    fi
fi
store FAKE_PEM $key 'the key reference that `kmsctl key reference` writes'
unset FAKE_PEM SERVER_CERT CLUSTER_CERT

# NGINX itself starts with a key of another type than the certificate's, and then fails each handshake.
if [ "${1:-}" = nginx ]; then
    certified=$(openssl x509 -in /etc/pki/nginx/server.crt -noout -pubkey) ||
        fail 'SERVER_CERT contains no valid certificate.'
    named=$(openssl pkey -engine cloudhsm -in $key -pubout) ||
        fail "the key cannot be used; see the errors above. Check $settings and $source."
    [ "$named" = "$certified" ] ||
        fail "SERVER_CERT does not match the key in $source. List that key's certificate first, then CA certificates."
    # A container that cannot sign would pass the health check and replace those that can.
    [ $source = FAKE_PEM ] || openssl req -engine cloudhsm -new -key $key -subj /CN=test >/dev/null ||
        fail "signing with the key failed; see the errors above. Check $settings and $source."
fi

exec "$@"
