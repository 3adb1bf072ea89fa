#!/usr/bin/env bash
# Fetches older brokers of Apache Kafka from Maven. Only test/chaos/link-copy.ts needs them.
# Usage: setup-older.sh [3.9] [2.4] [2.1]      all three by default
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/env.sh"
[ $# -gt 0 ] || set -- 3.9 2.4 2.1
for release; do
  lib=$KAFKA_PEER_HOME/broker-$release-lib
  rm -rf "$lib.new"
  mvn -B -q -f "$here/older.pom.xml" "-P$release" dependency:copy-dependencies -DincludeScope=runtime "-DoutputDirectory=$lib.new"
  ls "$lib.new"/kafka_2*-"$release".*.jar
  rm -rf "$lib"; mv "$lib.new" "$lib"
done
