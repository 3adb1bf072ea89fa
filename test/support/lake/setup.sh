#!/usr/bin/env bash
# Installs the programs that judge Weir's Iceberg tables into build/lake. Needs: python3, java >= 25, mvn >= 3.10.
#
#   test/support/lake/setup.sh [python] [engines] [spark] [catalog] [unity]      # default: all
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
home=$here/../../../build/lake
# DuckDB loads only extensions of its own version.
packages=("pyiceberg[pyarrow]==0.12.0" adlfs==2026.8.0 pytz==2026.6 duckdb==2.0.0 duckdb-extension-{iceberg,avro,httpfs}==2.0.0)
# ClickHouse and Polars have an environment of their own, because they bring other versions of libraries.
engines=("pyiceberg[pyarrow]==0.12.0" chdb==4.6.0 polars==2.2.0)
[ $# -gt 0 ] || set -- python engines spark catalog unity

# The file `installed` is written last. It says what is there.
for part in "$@"; do
  case $part in
    python) wanted=${packages[*]} ;;
    engines) wanted=${engines[*]} ;;
    *) wanted=$(cat "$here/$part/pom.xml") ;;
  esac
  if [ "$(cat "$home/$part/installed" 2> /dev/null)" = "$wanted" ]; then continue; fi
  rm -rf "${home:?}/$part"
  if [ ! -e "$here/$part/pom.xml" ]; then
    read -ra pinned <<< "$wanted"
    python3 -m venv "$home/$part"
    "$home/$part/bin/pip" install --quiet --disable-pip-version-check --no-compile "${pinned[@]}"
  else
    mvn -B -q -f "$here/$part/pom.xml" org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies -DincludeScope=runtime \
      "-DoutputDirectory=$home/$part/lib"
  fi
  echo "$wanted" > "$home/$part/installed"
done
