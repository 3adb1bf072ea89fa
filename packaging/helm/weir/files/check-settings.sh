# Fails if the file $2 has a mistyped key, or a value of the wrong type or range. $1 is Weir's executable.
#
# The Secrets and volumes of an upgrade may not exist yet, so settings cannot be checked against each other here. The two node ids contradict
# each other, which ends the command right after it has checked each setting by itself.
said=$("$1" audit --config "$2" --override object.store=memory: --override node.id=1 --override broker.id=2 2>&1)
case $said in
  *"$2 line "*"(config-unknown-key)" | *"$2 line "*"(config-bad-value)")
    printf '%s\nThe upgrade has changed nothing. Correct the value of settings.\n' "$said" >&2
    exit 2
    ;;
esac
