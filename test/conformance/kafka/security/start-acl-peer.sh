#!/usr/bin/env bash
# Starts Apache Kafka with its StandardAuthorizer for acl-requests.ts and token-requests.ts. Usage: start-acl-peer.sh DIR PORT [key=value ...]
# PORT: everybody; PORT+1: controller; PORT+2: SASL, where the super user admin and the users alice, bob, carol and dave have their names as passwords for PLAIN.
# Stop it with test/support/kafka-peer/stop-kafka.sh DIR.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
dir=$1; port=$2
jaas='org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="admin" user_admin="admin" user_alice="alice" user_bob="bob" user_carol="carol" user_dave="dave";'
exec "$here/../../../support/kafka-peer/start-kafka.sh" "$dir" "$port" \
  "listeners=PLAINTEXT://127.0.0.1:$port,CONTROLLER://127.0.0.1:$((port + 1)),ADMIN://127.0.0.1:$((port + 2))" \
  "advertised.listeners=PLAINTEXT://127.0.0.1:$port,ADMIN://127.0.0.1:$((port + 2))" \
  "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,ADMIN:SASL_PLAINTEXT" \
  "inter.broker.listener.name=ADMIN" \
  "sasl.enabled.mechanisms=PLAIN" "listener.name.admin.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256" "sasl.mechanism.inter.broker.protocol=PLAIN" "sasl.mechanism.controller.protocol=PLAIN" \
  "listener.name.admin.plain.sasl.jaas.config=$jaas" "listener.name.controller.plain.sasl.jaas.config=$jaas" \
  "listener.name.admin.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;" \
  "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer" "super.users=User:admin" "${@:3}"
