# kmsd, a small KMS, with kmsctl. `make image` builds it; docs/recipes/container.md says how to run it.
FROM debian:12-slim

RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
        ca-certificates curl libcurl4 libhogweed6 libsqlite3-0 libssl3 libstdc++6 \
 && rm -rf /var/lib/apt/lists/* \
 && useradd --system --uid 999 --home-dir /var/lib/kmsd --shell /usr/sbin/nologin kmsd \
 && install -d -o kmsd -g kmsd -m 0700 /var/lib/kmsd /var/lib/kmsd-key /var/lib/kmsd/backup \
 && ln -s kmsd/backup /var/lib/kmsd-backup \
 && touch /.kmsd-image

# As `make install` installs them.
ADD kmsd.tar /

ENV KMSD_DEFAULT_DATA=/var/lib/kmsd/data KMSD_DEFAULT_LISTEN=0.0.0.0:8443 \
    KMSCTL_ENDPOINT=https://localhost:8443 KMSCTL_CA_FILE=/var/lib/kmsd/data/ca.pem
# Kubernetes' runAsNonRoot needs a number.
USER 999
WORKDIR /var/lib/kmsd
# The master key needs a second, named volume at /var/lib/kmsd-key: /.kmsd-image tells kmsd that the other files vanish with
# the container. The backups share this volume, unless they get their own.
VOLUME /var/lib/kmsd
EXPOSE 8443
HEALTHCHECK --start-period=5s CMD ["curl", "--silent", "--fail", "--noproxy", "*", "--max-time", "4", \
    "--cacert", "/var/lib/kmsd/data/ca.pem", "https://localhost:8443/sys/v1/health/ready"]
ENTRYPOINT ["kmsd"]
CMD ["serve"]
