#!/bin/sh
# `weir` where npm installed the project from a git URL (package.json names this file as its command). npm may not run install scripts, and leaves
# development dependencies out, so the executable is built at the first call. Progress goes to stderr, and later calls become the executable at once.
set -eu
package=$(dirname "$(dirname "$(readlink -f "$0")")")
home=$package
if [ ! -x "$package/dist/weir" ] && [ ! -w "$package" ]; then
  # Another user installed it, root perhaps. The name changes with each installation.
  home=${XDG_CACHE_HOME:-$HOME/.cache}/weir/npm-$(stat -c %i-%Z "$package/package.json")
fi

build() {
  flock 9
  if [ -x "$home/dist/weir" ]; then return; fi # by a call at the same time
  echo "weir: building the executable, once after the installation; this takes a few minutes"
  work=$(mktemp -d "$home/.building.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  trap 'exit 130' INT TERM HUP
  mkdir "$work/native"
  cp -R "$package/LICENSE" "$package/package.json" "$package/bun.lock" "$package/bunfig.toml" "$package/tsconfig.json" "$package/scripts" "$package/src" "$work"
  cp -R "$package/native/Cargo.toml" "$package/native/Cargo.lock" "$package/native/build.rs" "$package/native/src" "$package/native/parquet" "$work/native"
  node "$work/scripts/bootstrap.mjs" build
  mkdir -p "$home/dist"
  mv "$work/dist/weir" "$home/dist/weir"
}

if [ ! -x "$home/dist/weir" ]; then
  mkdir -p "$home"
  (build) 9> "$home/.lock" < /dev/null >&2
fi
exec "$home/dist/weir" "$@"
