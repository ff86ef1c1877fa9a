# Esker's image: the binary and the libraries that it loads. It has no shell, and its process is not root.
#
# From source, in the repository's root:
#   docker build -f deploy/docker/Dockerfile -t esker .
# With a binary that cargo has built; DIR holds it as `esker`, and an empty folder `data`:
#   docker build -f deploy/docker/Dockerfile --target binary -t esker DIR
# Where no image registry can be reached, `base-image.sh` makes a BASE.

# What the binary loads (glibc and libgcc), a user, and the names of services. `binary` needs one whose glibc is not
# older than that of the machine that built it.
ARG BASE=gcr.io/distroless/cc-debian12
ARG RUST=rust:1.100-bookworm

FROM ${BASE} AS runtime
LABEL org.opencontainers.image.title="Esker" \
      org.opencontainers.image.description="Versioned object store that speaks S3" \
      org.opencontainers.image.licenses="Apache-2.0"
# In a container only what is published is reachable, so listening everywhere is safe.
ENV ESKER_DATA_DIR=/data \
    ESKER_ADDRESS=0.0.0.0:9000 \
    ESKER_CONSOLE_ADDRESS=0.0.0.0:9001
EXPOSE 9000 9001 9100
# The user `nonroot` of distroless images. Numbers, so that orchestrators can see that it is not root.
USER 65532:65532
STOPSIGNAL SIGTERM
# Whoever acts on an image's health check starts the container anew, which helps a process that does not answer, and
# harms one that only waits for other nodes.
HEALTHCHECK --interval=10s --timeout=10s --start-period=60s --retries=3 \
    CMD ["/usr/bin/esker", "health", "--live", "--address", "127.0.0.1:9001"]
ENTRYPOINT ["/usr/bin/esker"]
CMD ["server"]

FROM runtime AS binary
COPY esker /usr/bin/esker
# A new named volume takes its owner from these folders. The second is for a second disk, the third for ESKER_STATE_DIR.
COPY --chown=65532:65532 data /data
COPY --chown=65532:65532 data /data-2
COPY --chown=65532:65532 data /state
VOLUME /data

FROM ${RUST} AS build
WORKDIR /src
COPY . .
# For `esker --version`: the build context has no repository to ask.
ARG SOURCE_COMMIT
RUN cargo build --locked --profile dist --package esker --bin esker \
    && mkdir -p /image/data \
    && strip --strip-debug -o /image/esker target/dist/esker

FROM runtime AS esker
COPY --from=build /image/esker /usr/bin/esker
COPY --from=build --chown=65532:65532 /image/data /data
COPY --from=build --chown=65532:65532 /image/data /data-2
COPY --from=build --chown=65532:65532 /image/data /state
VOLUME /data
