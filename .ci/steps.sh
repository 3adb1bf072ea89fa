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

# This file exists from the start of a run until the run has passed, or its logs are kept.
unfinished=$logs/unfinished

# keep_logs: copies the logs and reports that the unfinished run has written, also those of its brokers.
keep_logs() {
  [ -e "$unfinished" ] || return 0
  local folder
  mkdir -p build/failed
  folder=$(mktemp -d "build/failed/$(date -u -r "$unfinished" +%Y-%m-%dT%H-%M-%S)-XXX") && chmod 755 "$folder" || return
  (cd build && find ci test chaos/{logs-*,hosts-*,group-moves,trial-page} -type f -newer "../$unfinished" -exec cp --parents -t "../$folder" {} +) 2> /dev/null
  rm "$unfinished"
  echo "--- the logs of a run that has not passed are kept in $folder"
}

# begin_logs: empties the folder of logs. If the run before was interrupted, its logs are kept first.
begin_logs() {
  keep_logs
  rm -f "$logs"/*
  # The times of files are coarse, so a log that is written at once would otherwise not be newer.
  touch -d '1 second ago' "$unfinished"
}
