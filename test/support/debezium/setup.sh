#!/usr/bin/env bash
# Installs Debezium's connector and Debian's PostgreSQL into build/debezium. Needs: java >= 25, mvn >= 3.10, and the packages libpq5 and libxml2.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
home=$here/../../../build/debezium
# The copy of pom.xml is written last. It says what is installed.
if cmp -s "$here/pom.xml" "$home/pom.xml" && [ -d "$home/postgres" ]; then exit 0; fi
rm -rf "$home/pom.xml" "$home/plugins" "$home/postgres"
mkdir -p "$home/postgres"
mvn -B -q -f "$here/pom.xml" org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies -DincludeScope=runtime "-DoutputDirectory=$home/plugins/debezium"
# An installation would start a server.
cd "$home/postgres"
apt-get download postgresql-15 postgresql-client-15
for package in *.deb; do dpkg-deb -x "$package" .; done
rm ./*.deb
cp "$here/pom.xml" ../pom.xml
