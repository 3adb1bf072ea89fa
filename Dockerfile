# Weir's image, built from source. It needs only Docker. See docs/production.md#in-a-container.
#
#   docker build -t weir .
#   docker build -t weir --platform linux/arm64 .
#
# packaging/docker/Dockerfile makes the same image from a dist/weir that is already built.

FROM --platform=${BUILDPLATFORM:-linux} node:26.15.1-bookworm-slim AS node

# The compilers run on the builder's own architecture, and cross-compile. The classic builder sets no BUILDPLATFORM and no TARGETARCH.
FROM --platform=${BUILDPLATFORM:-linux} rust:1.100.1-slim-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends git python3-pip
COPY --from=node /usr/local/bin/node /usr/local/bin/node
COPY --from=node /usr/local/lib/node_modules/npm /usr/local/lib/node_modules/npm
RUN ln -s ../lib/node_modules/npm/bin/npm-cli.js /usr/local/bin/npm
WORKDIR /source
COPY package.json bun.lock bunfig.toml ./
COPY scripts scripts
RUN node scripts/bootstrap.mjs install

ARG TARGETARCH
RUN echo "${TARGETARCH:+--target linux-$TARGETARCH}" | sed s/amd64/x64/ > /target-option

# The addons take most of the time. They have their own layer, which a change of src/ leaves in the cache.
COPY native native
RUN node_modules/.bin/bun scripts/build-addon.ts $(cat /target-option) && rm -rf native/target

# This includes .git, if there is one, so that `weir version` names the commit.
COPY . .
RUN node_modules/.bin/bun scripts/build.ts $(cat /target-option)
RUN node_modules/.bin/bun scripts/write-licenses.ts $(cat /target-option)

FROM debian:12-slim AS files
COPY --from=build /source/dist/weir /tree/weir
COPY --from=build /source/dist/THIRD-PARTY-LICENSES.txt /tree/usr/share/doc/weir/
# Both Dockerfiles are equal from here on, which a test checks. `tr` is for a checkout with the line ends of Windows.
COPY packaging/docker/make-tree packaging/docker/entrypoint packaging/docker/testcontainers-run /packaging/
RUN tr -d '\r' < /packaging/make-tree > /make-tree && bash /make-tree

FROM scratch
COPY --from=files /tree /
COPY --from=files --chown=10001:10001 /state /var/lib/weir
USER 10001:10001
WORKDIR /var/lib/weir
VOLUME /var/lib/weir
EXPOSE 9092 8080
STOPSIGNAL SIGTERM
# Commands in the container find its brokers through a socket in this folder, which is writable also with a read-only root.
ENV WEIR_STATUS_DIRECTORY=/dev/shm
# The first success ends the start period. It is long, because a start may have to recover a large WAL.
HEALTHCHECK --interval=5s --timeout=30s --start-period=5m --retries=3 CMD ["/weir", "health"]
ENTRYPOINT ["/entrypoint"]
CMD ["start"]
