# What .ci/run and .ci/install share. Each step writes build/ci/NAME.log.
logs=build/ci
mkdir -p "$logs"
failed=0
cache=${XDG_CACHE_HOME:-$HOME/.cache}/weir

# keep_in_cache NAME...: a missing build/NAME becomes a link to a folder that outlives the checkout.
keep_in_cache() {
  for name in "$@"; do
    [ -e "build/$name" ] || { mkdir -p "$cache/tools/$name" && ln -sfn "$cache/tools/$name" "build/$name"; }
  done
}

# step NAME MINUTES COMMAND...: a failure shows the end of the log, and sets $failed.
step() {
  local name=$1 minutes=$2 started=$SECONDS
  shift 2
  timeout --kill-after=30 "${minutes}m" "$@" > "$logs/$name.log" 2>&1 < /dev/null
  local code=$?
  if [ "$code" = 0 ]; then
    echo "--- $name: ok ($((SECONDS - started)) s)"
    return 0
  fi
  echo "--- $name: FAILED with exit code $code ($((SECONDS - started)) s): $*" | tee -a "$logs/failed-steps.txt"
  tail -n 150 "$logs/$name.log"
  failed=1
  return 1
}
