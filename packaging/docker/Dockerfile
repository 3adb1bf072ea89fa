# Weir, glibc, Kerberos' library, bash and sleep. No package manager. The executable has the public certificate authorities built in.
#
#   npm run build && docker build -f packaging/docker/Dockerfile -t weir .
#
# The libraries come from Debian 12. The executable needs glibc 2.34 or newer. See docs/installation.md#in-a-container.
FROM debian:12-slim AS libraries
RUN [ -e /lib/*-linux-gnu/libgssapi_krb5.so.2 ] || { apt-get update && apt-get install -y --no-install-recommends libgssapi-krb5-2; }
COPY dist/weir /tree/weir
COPY packaging/docker/entrypoint /tree/entrypoint
COPY packaging/docker/testcontainers-run /tree/etc/kafka/docker/run
# `sh` is bash, because dash drops variables whose names have a dash, such as those of SCRAM-SHA-512.
# Testcontainers' modules for Python, Go and Node call the scripts of Confluent's image. Two start Weir, and two are empty.
RUN mkdir -p /tree/bin /tree/tmp /tree/etc/confluent/docker /state \
 && for name in run launch; do ln -s ../../kafka/docker/run /tree/etc/confluent/docker/$name; done \
 && for name in bash-config configure; do printf '#!/bin/sh\n' > /tree/etc/confluent/docker/$name; done \
 && cp -L /bin/bash /bin/sleep /tree/bin \
 && ln -s bash /tree/bin/sh \
 && chmod 0755 /tree/weir /tree/entrypoint /tree/etc/kafka/docker/run /tree/etc/confluent/docker/configure \
 && ldd /tree/weir /bin/bash /bin/sleep /lib/*-linux-gnu/libgssapi_krb5.so.2 | grep -o '/[^ ]*\.so[^ :]*' | while read -r library; do mkdir -p "/tree$(dirname "$library")" && cp -L "$library" "/tree$library"; done \
 && cp -L /lib/*-linux-gnu/libnss_dns.so.2 /lib/*-linux-gnu/libnss_files.so.2 /lib/*-linux-gnu/libresolv.so.2 "/tree$(dirname "$(ldd /tree/weir | grep -o '/[^ ]*libc\.so[^ ]*')")" \
 && printf 'hosts: files dns\n' > /tree/etc/nsswitch.conf \
 && printf 'root:x:0:0::/:/nologin\nweir:x:10001:10001::/var/lib/weir:/nologin\n' > /tree/etc/passwd \
 && printf 'root:x:0:\nweir:x:10001:\n' > /tree/etc/group \
 && chmod 1777 /tree/tmp

FROM scratch
COPY --from=libraries /tree /
COPY --from=libraries --chown=10001:10001 /state /var/lib/weir
USER 10001:10001
WORKDIR /var/lib/weir
VOLUME /var/lib/weir
EXPOSE 9092 8080
STOPSIGNAL SIGTERM
ENTRYPOINT ["/entrypoint"]
CMD ["start"]
