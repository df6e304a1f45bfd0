# mailproof with all servers that it starts, for macOS, Windows and CI: docs/install.md.
#
#   docker build -t mailproof -f packaging/Dockerfile .
ARG GO_IMAGE=golang:1.27-trixie
ARG DEBIAN_IMAGE=debian:13-slim

FROM $GO_IMAGE AS build
WORKDIR /src
COPY . .
# The build does not see the git history.
ARG VERSION
RUN make install DESTDIR=/out

FROM $DEBIAN_IMAGE
COPY --from=build /out/ /
# Kafka's jars are kept here.
ENV XDG_CACHE_HOME=/var/cache
# Java's package needs the folder of the manual pages, which a slim image lacks.
RUN mkdir -p /usr/share/man/man1 \
 && apt-get update -q \
 && apt-get install -q -y --no-install-recommends ca-certificates curl tini \
 && mailproof setup --yes \
 && printf 'order: "true"\nservices: [mysql, redis]\n' >/tmp/services.yaml \
 && mailproof setup --yes /tmp/services.yaml \
 && rm -rf /tmp/* /var/lib/apt/lists/* /var/cache/apt/archives/*.deb ~/.m2
WORKDIR /work
# tini collects the processes that a killed application leaves.
ENTRYPOINT ["tini", "--", "mailproof"]
