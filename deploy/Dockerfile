# The image of docker-compose.yml: one static program, bash and BusyBox, for the architecture of the machine that builds it.
#   docker build --file deploy/Dockerfile --tag raftsman:latest .
# It uses no feature of BuildKit, because docker-compose 1.29 may build without it.

# Any Debian image with Rust, a C compiler and root certificates.
ARG BUILDER=rust:1.100-slim-bookworm

# The workspace with empty sources. This stage's result changes only with the manifests, so the dependencies stay in the cache.
FROM ${BUILDER} AS skeleton
COPY . /context
RUN cd /context && for manifest in crates/*/Cargo.toml tests/Cargo.toml xtask/Cargo.toml; do \
      package=/skeleton/$(dirname $manifest) && mkdir -p $package/src && cp $manifest $package \
      && if [ -e $(dirname $manifest)/src/lib.rs ]; then : >$package/src/lib.rs; fi \
      && if [ -e $(dirname $manifest)/src/main.rs ] || [ ! -e $package/src/lib.rs ]; then echo 'fn main() {}' >$package/src/main.rs; fi \
      || exit 1; \
    done && cp Cargo.toml Cargo.lock /skeleton

FROM ${BUILDER} AS dependencies
RUN [ -x /bin/busybox ] && ! ldd /bin/busybox || (apt-get update && apt-get install --yes --no-install-recommends busybox-static)
# MALLOC_CONF speeds up the compiler, as in .cargo/config.toml.
ENV RUSTFLAGS="-C target-feature=+crt-static" MALLOC_CONF=thp:always
WORKDIR /src
COPY --from=skeleton /skeleton .
RUN cargo build --release --locked --package raftsman-cli --target host-tuple

FROM dependencies AS build
COPY . .
# Optional, shown beside the version: --build-arg RAFTSMAN_COMMIT=$(git rev-parse --short HEAD)
ARG RAFTSMAN_COMMIT
# The sources are older than what was built from the skeleton, so cargo would take them for unchanged. A checkout on Windows may
# have CRLF line ends, which no shell takes.
RUN touch crates/*/src/*.rs \
 && cargo build --release --locked --package raftsman-cli --target host-tuple \
 && sed -i 's/\r$//' deploy/image/* \
 && sh deploy/image/assemble.sh target/*/release/raftsman /bin/busybox /image \
 && install -D -m 644 LICENSE /image/usr/share/doc/raftsman/LICENSE \
 && sh deploy/image/notices.sh >/image/usr/share/doc/raftsman/THIRD-PARTY-NOTICES

FROM scratch
COPY --from=build /image /
ENV PATH=/usr/local/bin:/opt/kafka/bin:/usr/bin:/bin:/usr/sbin KAFKA_LOG_DIRS=/var/lib/raftsman container=oci \
    RAFTSMAN_READY_MESSAGE="Kafka Server started, [KafkaServer id=1] started, Transitioning from RECOVERY to RUNNING"
VOLUME /var/lib/raftsman
EXPOSE 9092
ENTRYPOINT ["/entrypoint.sh"]
CMD ["server"]
