# Three brokers without disks and an S3 server, to try a cluster out. See docs/production.md#in-a-container.
#
#   docker compose -f packaging/docker/docker-compose.cluster.yaml up --build
#   kcat -L -b 127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094
#
# Other containers use weir-1:9094, weir-2:9094 and weir-3:9094. No encryption, no authentication: published on 127.0.0.1 alone.
name: weir-cluster

x-broker: &broker
  build: ../..
  depends_on: [s3]
  # A first start gives up if the S3 server has not answered after five seconds. A broker that was taken over also exits.
  restart: on-failure
  # Longer than drain.timeout.ms.
  stop_grace_period: 40s
  healthcheck:
    test: ["CMD", "/weir", "health"]
    interval: 5s
    timeout: 30s
    start_period: 5m
  ulimits:
    nofile: 1048576

x-settings: &settings
  AWS_ACCESS_KEY_ID: weir
  AWS_SECRET_ACCESS_KEY: weir-try-out
  WEIR_OBJECT_STORE: "s3://weir/try-out?region=us-east-1&endpoint=http://s3:7070&pathStyle=true"
  WEIR_WAL: "s3:"
  WEIR_LISTENERS: "HOST://:9092,INSIDE://:9094"
  WEIR_LISTENER_SECURITY_PROTOCOL_MAP: "HOST:PLAINTEXT,INSIDE:PLAINTEXT"
  WEIR_HTTP_LISTENER: "0.0.0.0:8080"
  # For other containers. This machine has the schema registry at /registry of each console.
  WEIR_SCHEMA_REGISTRY_LISTENER: "0.0.0.0:8081"
  # Without a login, because the ports are published only on the host's loopback: http://127.0.0.1:8081/
  WEIR_CONSOLE_ACCESS: open
  WEIR_NUM_PARTITIONS: "6"

services:
  s3:
    image: versity/versitygw:v1.12.0
    command: ["--port", ":7070", "posix", "/data"]
    environment:
      ROOT_ACCESS_KEY: weir
      ROOT_SECRET_KEY: weir-try-out
    # A folder is a bucket there.
    volumes: ["s3-data:/data/weir"]

  weir-1:
    <<: *broker
    environment:
      <<: *settings
      WEIR_BROKER_RACK: zone-a
      WEIR_ADVERTISED_LISTENERS: "HOST://127.0.0.1:9092,INSIDE://weir-1:9094"
      # With an empty host, the other brokers would look for this one at the first advertised address, which is their own loopback.
      WEIR_PEER_LISTENER: "weir-1:9192"
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:8081:8080"]

  weir-2:
    <<: *broker
    environment:
      <<: *settings
      WEIR_BROKER_RACK: zone-b
      WEIR_ADVERTISED_LISTENERS: "HOST://127.0.0.1:9093,INSIDE://weir-2:9094"
      WEIR_PEER_LISTENER: "weir-2:9192"
    ports: ["127.0.0.1:9093:9092", "127.0.0.1:8082:8080"]

  weir-3:
    <<: *broker
    environment:
      <<: *settings
      WEIR_BROKER_RACK: zone-c
      WEIR_ADVERTISED_LISTENERS: "HOST://127.0.0.1:9094,INSIDE://weir-3:9094"
      WEIR_PEER_LISTENER: "weir-3:9192"
    ports: ["127.0.0.1:9094:9092", "127.0.0.1:8083:8080"]

volumes:
  s3-data: {}
