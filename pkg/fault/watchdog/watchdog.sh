# Undoes one change of a Kubernetes object when the heartbeat of the run that made it stops. watchdog.go sets the
# variables. The Vault CLI is the only HTTP client that Vault's image certainly has. It prefixes each path with /v1/,
# which matches the layout of the API server.

case $KUBERNETES_SERVICE_HOST in
  *:*) server="https://[$KUBERNETES_SERVICE_HOST]:$KUBERNETES_SERVICE_PORT" ;;
  *) server="https://$KUBERNETES_SERVICE_HOST:$KUBERNETES_SERVICE_PORT" ;;
esac

# request VERB PATH [FLAG [BODY]]
request() {
  "$cli" "$1" -address="$server${2%%/v1/*}" -ca-cert="$ACCOUNT/ca.crt" \
    -header="Authorization=Bearer $(cat "$ACCOUNT/token")" $3 "${2#*/v1/}" $4
}

contains() {
  case $1 in *"$2"*) return 0 ;; esac
  return 1
}

value_of() {
  printf '%s\n' "$object" | sed -n "s|.*\"$1\":\"\([^\"]*\)\".*|\1|p"
}

# As in kube.Restore, the field manager shows whether an operator has written the same value again.
is_ours() {
  contains "$object" "$MARK" && contains "$object" "$WRITTEN" || return 1
  contains "$object" "$MANAGED_FIELD" || return 0
  contains "$object" "$MANAGER" || return 1
  fields=${object#*"$MANAGER"}
  contains "${fields%%'{"manager":'*}" "$MANAGED_FIELD"
}

# Both requests include the resource version, so they fail if the object has changed since it was read.
undo_by_patch() {
  removed=
  for key in $ANNOTATIONS; do removed="$removed,\"$key\":null"; done
  printf '{"metadata":{"resourceVersion":"%s","annotations":{%s}},%s}' "$(value_of resourceVersion)" "${removed#,}" "$ORIGINAL" |
    request patch "$OBJECT" -format=json -
}

undo_by_update() {
  start='"annotations":{'
  rest=${object#*"$start"}
  for key in $ANNOTATIONS; do
    member="\"$key\":"'"([^"\\]|\\.)*"'
    rest=$(printf '%s\n' "$rest" | sed -E "s#,$member|$member,?##")
  done
  printf '%s' "${object%%"$start"*}$start${rest%"$WRITTEN"*}$ORIGINAL${rest##*"$WRITTEN"}" |
    request write "$OBJECT" -format=json -
}

# Most faults end during this sleep, so the CLI does not compete with the measurement for CPU time.
sleep "$INTERVAL"
cli=$(command -v vault || command -v bao)
if ! "$cli" version; then
  # A binary with the file capability IPC_LOCK cannot run in a restricted pod. Its copy has no file capabilities.
  cp "$cli" "$HOME/cli" || exit
  cli=$HOME/cli
fi

# The script counts reads instead of comparing times, because the run uses the clock of another machine.
missed=0
previous=unread
while :; do
  if object=$(request read "$OBJECT" -format=raw 2>"$HOME/error"); then
    heartbeat=$(value_of "$HEARTBEAT")
    if [ "$heartbeat" = "$previous" ]; then missed=$((missed + 1)); else missed=0; fi
    previous=$heartbeat
    if [ "$missed" -ge "$MAX_MISSED" ]; then
      is_ours || break
      "undo_by_$VERB" >/dev/null && break
    fi
  else
    cat "$HOME/error"
    contains "$(cat "$HOME/error")" 'Code: 404' && break
  fi
  sleep "$INTERVAL"
done
request delete "$SELF"
