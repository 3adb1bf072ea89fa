#!/usr/bin/env bash
# Installs Keycloak into build/keycloak. Needs: java >= 25 and mvn >= 3.10.
set -euo pipefail
version=26.7.3
home=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)/build/keycloak
# This file is written last. It says what is installed.
if [ "$(cat "$home/installed" 2> /dev/null)" = "$version" ]; then exit 0; fi
mkdir -p "$home"
cd "$home"
rm -rf installed server ./*.tar.gz
download() {
  mvn -B -q -U org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy "-Dartifact=org.keycloak:keycloak-quarkus-dist:$version:tar.gz" -DoutputDirectory=.
}
# Maven does not repeat a download that breaks off.
download || download
mkdir server
tar -xzf ./*.tar.gz -C server --strip-components=1
rm ./*.tar.gz
echo "$version" > installed
