# NGINX with private keys in a KMS. `make image` builds it; docs/recipes/container.md says how to run it.
FROM debian:12-slim AS base

# The module needs libcurl4 and libstdc++6, and renewal needs lego.
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
        ca-certificates curl lego libcurl4 libstdc++6 nginx openssl \
 && rm -rf /var/lib/apt/lists/* \
 && useradd --system --no-create-home --shell /usr/sbin/nologin nginx

# The PKCS#11 module, the engine and the NGINX module's source, as `make install` installs them.
ADD kms-pkcs11.tar.xz /

# NGINX only loads a module of its own version. The build script downloads this Debian's nginx-dev.
FROM base AS nginx-module
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
        gcc libc6-dev libpcre2-dev libssl-dev make zlib1g-dev \
 && module=$(/usr/local/share/kms-pkcs11/nginx/module/build /tmp/build) \
 && strip -o /ngx_kms_pause_module.so "$module"

FROM base AS kmsctl
COPY kmsctl.tar.gz.* /tmp/
RUN mkdir /files && cat /tmp/kmsctl.tar.gz.* | tar -xzC /files

FROM base
COPY --from=kmsctl /files/usr/local /usr/local
COPY --from=nginx-module /ngx_kms_pause_module.so /usr/lib/nginx/modules/

# nginx.conf needs a key and a certificate, so a minimal configuration tests that NGINX loads the module.
RUN echo 'load_module modules/ngx_kms_pause_module.so;' >/etc/nginx/modules-enabled/70-mod-kms-pause.conf \
 && echo 'include /etc/nginx/modules-enabled/*.conf; pid /dev/null; events {}' >/tmp/test.conf \
 && nginx -t -c /tmp/test.conf \
 && kmsctl --version \
 && rm /tmp/test.conf

# All that changes while the server runs is in /run, so everything else can be read-only. Any user may start it.
RUN ln -s /usr/lib/kms-pkcs11/kms_openssl.so "$(openssl info -enginesdir)/cloudhsm.so" \
 && ln -s /usr/lib/kms-pkcs11/kms_openssl.so "$(openssl info -enginesdir)/kms.so" \
 && ln -s /usr/lib/kms-pkcs11/kms_openssl.so "$(openssl info -modulesdir)/kms.so" \
 && rm -rf /var/lib/nginx /var/log/nginx/* \
 && install -d /etc/nginx/default.d /etc/pki /opt/cloudhsm \
 && install -d -m 1777 /run \
 && install -d -m 0777 /run/kms /run/nginx /run/tls /run/tls/private \
 && echo 'listen 443 ssl http2;' >/run/kms/listen.conf \
 && touch /run/tls/acme-challenge.inc \
 && ln -s /run/tls /etc/pki/nginx \
 && ln -s /run/kms /opt/cloudhsm/etc \
 && ln -s /etc/ssl/certs/ca-certificates.crt /run/kms/authorities.crt \
 && ln -s /run/nginx /var/lib/nginx \
 && ln -s /dev/stdout /var/log/nginx/access.log \
 && ln -s /dev/stderr /var/log/nginx/error.log

COPY nginx.conf /etc/nginx/
COPY index.html /usr/share/nginx/html/
COPY dhparam.pem /etc/ssl/certs/
COPY --chmod=755 run.sh default-site healthy /usr/local/bin/

# run.sh points this link to CLUSTER_CERT.
ENV SSL_CERT_FILE=/run/kms/authorities.crt
# Runtimes mount secrets with mode 0644.
ENV KMS_PKCS11_ALLOW_WORLD_READABLE=true

EXPOSE 80 443
HEALTHCHECK --start-period=5s CMD ["healthy"]
ENTRYPOINT ["run.sh"]
# NGINX finishes the requests under way.
STOPSIGNAL SIGQUIT
CMD ["nginx", "-g", "daemon off;"]
