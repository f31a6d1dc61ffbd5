#!/bin/sh
# Prepares /run from the variables, and becomes the command that it is given. It prints none of their values.
set -eu

fail() {
    echo "run.sh: $1" >&2
    exit 1
}

# store VARIABLE FILE WHAT: writes the variable's PEM text to FILE, or links FILE to the path in it.
store() {
    value=$(printenv "$1")
    case $1=$value in
        *_FILE=* | "$1"=file:*)
            value=${value#file:}
            [ -f "$value" ] && [ -r "$value" ] || fail "user $(id -u) cannot read the file in $1. Mount $3 there."
            [ "$(realpath "$value")" = "$(realpath "$2")" ] || ln -sf "$(realpath --no-symlinks "$value")" "$2"
            ;;
        *-----BEGIN\ *-----END\ *)
            [ ! -L "$2" ] || rm "$2"
            # Some tools put PEM text on one line, with \n between its parts.
            printf '%b\n' "$value" >"$2"
            ;;
        *) fail "$1 contains no PEM text (-----BEGIN …). Set it to $3." ;;
    esac
}

# sync_sites OPTION...: runs `kmsctl nginx sync`. As in the provider, CLOUDHSM_PIN takes precedence over a file's API key.
sync_sites() (
    if [ -n "${CLOUDHSM_PIN:-}" ] && [ -z "${KMS_PKCS11_API_KEY:-}${KMS_PKCS11_API_KEY_FILE:-}" ]; then
        export KMS_PKCS11_API_KEY="$CLOUDHSM_PIN"
    fi
    exec kmsctl nginx sync "$@" >&2
)

write_sites() {
    until sync_sites --before-start; do
        # Status 3 is an outage.
        [ $? -eq 3 ] || fail 'cannot write the files of KMS_NGINX_SITES; see the error above.'
        echo 'run.sh: waiting for the KMS. Check KMS_PKCS11_API_ENDPOINT and KMS_PKCS11_CA_CERTS_FILE.' >&2
        sleep 5
    done
}

# The timer of a container. The first run comes early, because the files may be those of an earlier start.
follow_sites() {
    sleep $((seconds < 10 ? seconds : 10))
    while :; do
        sync_sites --nginx-conf "$configuration" || :
        sleep "$seconds"
    done
}

# configuration_of COMMAND...: prints NGINX's configuration file, or nothing if the command does not start NGINX.
configuration_of() (
    set -f
    file='' previous=''
    # A shell's script is split into its words.
    # shellcheck disable=SC2046
    case ${1##*/} in sh | bash) set -- $(printf '%s ' "$@" | tr ";&'\"" '    ') ;; esac
    for word in "$@"; do
        case ${previous##*/}:$word in
            kmsctl:* | healthy:*) ;;
            *:nginx | *:nginx-debug | *bin/nginx | *bin/nginx-debug) file=/etc/nginx/nginx.conf ;;
            -c:*) file=${file:+$word} ;;
        esac
        previous=$word
    done
    echo "$file"
)

case ${KMS_NGINX_HEALTH:-nginx} in
    nginx | sign) ;;
    *) fail 'KMS_NGINX_HEALTH must be nginx or sign.' ;;
esac

umask 022
[ -w /run ] && mkdir -p /run/kms /run/nginx /run/tls/private ||
    fail '/run is not writable. For a read-only container, add --tmpfs /run:mode=1777.'
# The image leaves them open for any user. Workers must not change what a master process reads as root.
[ "$(id -u)" != 0 ] || chmod go-w /run/kms /run/nginx /run/tls /run/tls/private 2>/dev/null || :

# NGINX needs the file that it includes, also without KMS_NGINX_SITES. The image's own one may belong to another user.
challenges=/run/tls/acme-challenge.inc
[ -s $challenges ] || (rm -f $challenges && : >$challenges) 2>/dev/null || :

authorities=/run/kms/customerCA.crt
[ -z "${CLUSTER_CERT:-}" ] || store CLUSTER_CERT $authorities 'the CA certificate of the KMS'
if [ -e $authorities ]; then
    # The module then trusts no other CA.
    export SSL_CERT_FILE=$authorities
else
    authorities=/etc/ssl/certs/ca-certificates.crt
fi
# For commands that come later, by `podman exec`.
ln -sf $authorities /run/kms/authorities.crt

configuration=$(configuration_of "$@" "")
if [ -n "$configuration" ]; then
    echo "$configuration" >/run/kms/nginx-conf
    grep -sqE '^[^#]*(ngx_kms_pause_module|modules-enabled)' "$configuration" ||
        echo "run.sh: warning: begin $configuration with: load_module modules/ngx_kms_pause_module.so;" >&2
    if [ -n "${KMS_NGINX_SITES:-}" ]; then
        seconds=${KMS_NGINX_POLL_SECONDS:-300}
        case $seconds in 0* | *[!0-9]* | ???????*) fail 'KMS_NGINX_POLL_SECONDS must be a number from 1 to 999999.' ;; esac
        # Process 1 ignores a signal that it has no handler for.
        trap 'exit 0' INT QUIT TERM
        write_sites &
        wait $!
        follow_sites &
    fi
elif [ -n "${KMS_NGINX_SITES:-}" ] && [ "${1:-}" != kmsctl ]; then
    echo 'run.sh: KMS_NGINX_SITES is ignored, because the command does not name nginx. A script can end with: exec run.sh nginx …' >&2
fi

# shellcheck source=default-site
[ ! -e /usr/local/bin/default-site ] || . /usr/local/bin/default-site
unset FAKE_PEM SERVER_CERT CLUSTER_CERT
[ ! -x /docker-entrypoint.sh ] || set -- /docker-entrypoint.sh "$@"
exec "$@"
