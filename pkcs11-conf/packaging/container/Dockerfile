# The files of a release. `make container-release` builds this with a clone as its context.
ARG SWIFT_IMAGE=docker.io/library/swift:6.3.1-bookworm

# NGINX only loads a module that was built for its own version.
FROM docker.io/library/debian:13-slim AS trixie
RUN apt-get update && apt-get install --yes --no-install-recommends git make
COPY . /source
RUN make -C /source nginx-deb PACKAGES=/trixie

FROM ${SWIFT_IMAGE} AS build
RUN apt-get update && apt-get install --yes --no-install-recommends git make
COPY . /source
COPY --from=trixie /trixie /trixie
RUN make -C /source release TRIXIE_PACKAGES=/trixie

FROM scratch
COPY --from=build /source/.build/dist /
