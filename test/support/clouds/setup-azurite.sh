#!/usr/bin/env bash
# Installs Azurite, Microsoft's emulator of Azure Storage, into build/azurite. The file `installed` is written last.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
home=$root/build/azurite
wanted=azurite@3.38.0
if [ "$(cat "$home/installed" 2> /dev/null)" = "$wanted" ]; then exit 0; fi
mkdir -p "$home"
cd "$home"
echo '{ "private": true }' > package.json
"$root/node_modules/.bin/bun" add --exact --ignore-scripts "$wanted"
echo "$wanted" > installed
