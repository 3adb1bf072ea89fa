# One broker and an S3 server, to try Weir out. See docs/production.md#in-a-container.
#
#   docker compose -f packaging/docker/docker-compose.yaml up --build
#   kcat -L -b 127.0.0.1:9092
#   The console is at http://127.0.0.1:8080/, and the schema registry at http://127.0.0.1:8081 (weir:8081 for other containers).
#
# Clients on this machine use 127.0.0.1:9092, other containers weir:9094. No encryption, no authentication: published on 127.0.0.1 alone.
services:
  s3:
    image: versity/versitygw:v1.12.0
    command: ["--port", ":7070", "posix", "/data"]
    environment:
      ROOT_ACCESS_KEY: weir
      ROOT_SECRET_KEY: weir-try-out
    # A folder is a bucket there.
    volumes: ["s3-data:/data/weir"]

  weir:
    build: ../..
    depends_on: [s3]
    # A start takes an endpoint where nothing has ever answered for a mistake after five seconds: the S3 server may need longer the first time.
    restart: on-failure
    # Longer than drain.timeout.ms.
    stop_grace_period: 40s
    # An application waits for it with `depends_on: { weir: { condition: service_healthy } }`.
    healthcheck:
      test: ["CMD", "/weir", "health"]
      interval: 5s
      timeout: 30s
      start_period: 5m
    ulimits:
      nofile: 1048576
    environment:
      AWS_ACCESS_KEY_ID: weir
      AWS_SECRET_ACCESS_KEY: weir-try-out
      WEIR_OBJECT_STORE: "s3://weir/try-out?region=us-east-1&endpoint=http://s3:7070&pathStyle=true"
      WEIR_WAL: "file:/var/lib/weir/wal?size=1GiB"
      WEIR_LISTENERS: "HOST://0.0.0.0:9092,INSIDE://0.0.0.0:9094"
      WEIR_ADVERTISED_LISTENERS: "HOST://127.0.0.1:9092,INSIDE://weir:9094"
      WEIR_LISTENER_SECURITY_PROTOCOL_MAP: "HOST:PLAINTEXT,INSIDE:PLAINTEXT"
      WEIR_HTTP_LISTENER: "0.0.0.0:8080"
      WEIR_SCHEMA_REGISTRY_LISTENER: "0.0.0.0:8081"
      # Without a login, because the ports are published only on the host's loopback.
      WEIR_CONSOLE_ACCESS: open
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:8080:8080", "127.0.0.1:8081:8081"]
    volumes: ["weir-data:/var/lib/weir"]

volumes:
  s3-data: {}
  weir-data: {}
