#!/usr/bin/env bash
# Rebuilds the Kafka peer on a fresh machine from Maven artifacts only. Needs: java >= 25, mvn >= 3.10.
# Usage: setup.sh [--tests]      --tests also fetches Kafka's published test jars into test-lib/
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/env.sh"
mkdir -p "$KAFKA_PEER_HOME"
copy() { # PROFILE FOLDER
  rm -rf "$KAFKA_PEER_HOME/$2.new"
  mvn -B -q -f "$here/pom.xml" "-P$1" dependency:copy-dependencies -DincludeScope=runtime "-DoutputDirectory=$KAFKA_PEER_HOME/$2.new"
  rm -rf "$KAFKA_PEER_HOME/$2"; mv "$KAFKA_PEER_HOME/$2.new" "$KAFKA_PEER_HOME/$2"
}
# Loads the classes of a broker and of a tool that is producer, consumer and admin client, and keeps them for later JVMs (env.sh, shared_classes).
share_classes() {
  local new=$KAFKA_PEER_HOME/classes.new port=${KAFKA_PEER_SETUP_PORT:-29092}
  rm -rf "$new" "$KAFKA_PEER_HOME"/{tools,broker}.jsa; mkdir "$new"
  KAFKA_JVM_OPTS="-XX:ArchiveClassesAtExit=$new/broker.jsa -Xlog:disable" "$here/start-kafka.sh" "$new/kafka" "$port" offsets.topic.num.partitions=1 &&
    KAFKA_TOOL_JVM_OPTS="-XX:+UseSerialGC -XX:ArchiveClassesAtExit=$new/tools.jsa -Xlog:disable" "$here/kafka-tool.sh" e2e-latency \
      --bootstrap-server "127.0.0.1:$port" --topic t --num-records 10 --record-size 10 --producer-acks all
  "$here/stop-kafka.sh" "$new/kafka"
  mv "$new"/{tools,broker}.jsa "$KAFKA_PEER_HOME/" && rm -rf "$new"
}
# fits LIB: whether its archive is there, and made by this java from these jars.
fits() { "$KAFKA_PEER_JAVA" -Xshare:on -XX:SharedArchiveFile="$KAFKA_PEER_HOME/$1.jsa" -cp "$KAFKA_PEER_HOME/$1-lib/*" -version; }
cp "$here/log4j2.yaml" "$here/log4j2-tools.yaml" "$KAFKA_PEER_HOME/"
if ! is_current; then
  rm -f "$KAFKA_PEER_HOME/.ready"
  copy broker broker-lib
  copy tools tools-lib
  copy streams streams-lib
  copy mirror mirror-lib
  pom_checksum > "$KAFKA_PEER_HOME/.ready"
fi
{ fits tools && fits broker; } > /dev/null 2>&1 || share_classes > "$KAFKA_PEER_HOME/classes.log" 2>&1 || echo "no shared classes (classes.log): JVMs start slower" >&2
if [ "${1:-}" = --tests ]; then copy tests test-lib; fi
"$here/kafka-tool.sh" --version-of-broker
echo "kafka-peer ready in $KAFKA_PEER_HOME"
