# Stint's images. Build them in the root of the repository: docker build -f compose/Dockerfile .
#
# The target `runtime` (the default) compiles everything. `prebuilt` contains the existing target/release/stint, so that
# CI compiles only once. `loadtest` and `loadtest-prebuilt` are the same for the load tester.
#
# The builder of Docker 20.10 builds all stages above its target, even if the target doesn't need them. So the prebuilt
# stages come first, because nothing should be compiled for them. They can be built without a binary, because the other
# targets don't need one.

# With this, BuildKit adds the crates in Cargo.lock to the list of contents (SBOM). Other builders ignore it.
ARG BUILDKIT_SBOM_SCAN_CONTEXT=true
# The compiler that the tests use. Raise it together with .github/actions/rust.
ARG RUST_IMAGE=rust:1.100.1-slim-bookworm
ARG BASE=debian:bookworm-slim
# The system whose libraries are copied into the prebuilt images. Its glibc must be at least as new as the one with
# which the binary was linked: Debian 12 works for binaries that were compiled there or on an older system. For binaries
# that were compiled on Ubuntu 24.04, set this to ubuntu:24.04. If the libraries are too old, the build fails with one
# line.
ARG PREBUILT_BASE=debian:bookworm-slim

# The settings of all images of Stint.
FROM scratch AS stint
ARG VERSION=0.1.26
ARG REVISION=unknown
LABEL org.opencontainers.image.title="Stint" \
      org.opencontainers.image.description="A distributed ID-generation cluster, and a URL shortener built on it" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.revision="$REVISION"
# Stint reads its commit when it starts. If that were compiled in, no commit could reuse the compiled layers.
ENV PATH=/usr/local/bin SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt \
    STINT_ADMIN__LISTEN=0.0.0.0:9464 REVISION_OF_STINT=$REVISION
USER 65532:65532
# By default, Stint keeps its data in ./stint-data. Mount a volume here.
WORKDIR /var/lib/stint
EXPOSE 8080 7101 9464
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s --retries=3 CMD ["stint", "healthcheck"]
ENTRYPOINT ["stint"]
CMD ["serve"]

FROM $PREBUILT_BASE AS prebuilt-base
# hadolint ignore=DL3008 # Debian removes old versions of packages, so a pinned one would become unavailable.
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends binutils ca-certificates >/dev/null \
 && rm -rf /var/lib/apt/lists/*
COPY compose/image/rootfs /usr/local/bin/

# The binaries, if they exist. COPY fails without any file, so it also copies the licence.
FROM prebuilt-base AS prebuilt-binaries
COPY LICENSE target/release/stin[t] target/release/stint-loadtes[t] /build/

FROM prebuilt-binaries AS prebuilt-rootfs
RUN if [ -e /build/stint ]; then rootfs /build/stint /rootfs; else mkdir /rootfs; fi

FROM stint AS prebuilt
COPY --from=prebuilt-rootfs /rootfs /

# Unlike Stint's image, that of the load tester has a shell and a writable directory, because it is a tool for people.
FROM prebuilt-binaries AS loadtest-prebuilt
RUN if [ -e /build/stint-loadtest ]; then mv /build/stint-loadtest /usr/local/bin/; fi
COPY loadtest/data/urls.txt /usr/local/share/stint/urls.txt
USER 65532:65532
WORKDIR /tmp
ENTRYPOINT ["stint-loadtest"]

FROM $RUST_IMAGE AS plan
COPY . /plan
RUN /plan/compose/image/stubs /plan && rm -rf /plan/compose /plan/docs /plan/target /plan/LICENSE

FROM $RUST_IMAGE AS build
# hadolint ignore=DL3008 # Debian removes old versions of packages, so a pinned one would become unavailable.
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends binutils ca-certificates gcc libc6-dev >/dev/null \
 && rm -rf /var/lib/apt/lists/*
WORKDIR /build
COPY --from=plan /plan /build
# A separate layer for the dependencies. It is only built again if a manifest or the lock file has changed in more
# than the version.
RUN cargo build --profile dist --locked -p stint --bin stint
COPY . /build
# `touch` is necessary because cargo compares the times of files: the real sources may be older than the compiled stubs.
RUN find idgen node -name '*.rs' -exec touch {} + \
 && cargo build --profile dist --locked -p stint --bin stint \
 && sh compose/image/rootfs target/dist/stint /rootfs

FROM stint AS runtime
COPY --from=build /rootfs /

# Compiled separately, because a common build would turn on features of the load tester in the server.
FROM build AS loadtest-build
# hadolint ignore=DL3008 # As above.
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends cmake g++ make >/dev/null \
 && rm -rf /var/lib/apt/lists/*
RUN find loadtest -name '*.rs' -exec touch {} + \
 && cargo build --profile dist --locked -p stint-loadtest --bin stint-loadtest

FROM $BASE AS loadtest
COPY --from=loadtest-build /build/target/dist/stint-loadtest /usr/local/bin/
COPY --from=loadtest-build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY loadtest/data/urls.txt /usr/local/share/stint/urls.txt
USER 65532:65532
WORKDIR /tmp
ENTRYPOINT ["stint-loadtest"]

# The last stage is the default target.
FROM runtime
