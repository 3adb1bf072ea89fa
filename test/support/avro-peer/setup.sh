#!/usr/bin/env bash
# Installs Apache Avro's Java library into build/avro-peer. Needs: java >= 25, mvn >= 3.10.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
home=$here/../../../build/avro-peer
# The copy of pom.xml is written last. It says what is installed.
if cmp -s "$here/pom.xml" "$home/pom.xml"; then exit 0; fi
rm -rf "$home/pom.xml" "$home/lib"
mvn -B -q -f "$here/pom.xml" org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies -DincludeScope=runtime "-DoutputDirectory=$home/lib"
cp "$here/pom.xml" "$home/pom.xml"
