# Weir's image, from a dist/weir that was built on this machine. The Dockerfile at the top of the repository builds it from source.
#
#   npm run build && docker build -f packaging/docker/Dockerfile -t weir .
#
# See docs/production.md#in-a-container.
FROM debian:12-slim AS files
COPY dist/weir /tree/weir
COPY dist/THIRD-PARTY-LICENSES.txt /tree/usr/share/doc/weir/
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
