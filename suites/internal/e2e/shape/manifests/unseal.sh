{{- /* Polling uses wget where it can: each start of the Vault CLI takes CPU time from the load. */ -}}
{{- /* The wget of Debian's BusyBox crashes on -T, so requests to other pods use timeout. */ -}}
{{- $wget := or (not .TLS) .LoopbackListener -}}
status() { {{if $wget}}{{if eq .Unsealer "CronJob"}}timeout 3 {{end}}wget -qO- "$VAULT_ADDR/v1/sys/seal-status"{{else}}vault status -format=json{{end}} 2>/dev/null; }
unseal() {
  status | grep -q '"sealed": *true' || return 0
  for key in {{.KeysPath}}/*; do
    if [ -s "$key" ]; then vault operator unseal "$(cat "$key")" >/dev/null; fi
  done
}
{{- if eq .Unsealer "sidecar"}}
trap 'exit 0' TERM
while true; do
  unseal
  sleep {{if $wget}}2{{else}}5{{end}} &
  wait $!
done
{{- else if eq .Unsealer "postStart"}}
for try in $(seq 60); do
  status | grep -q sealed && break
  sleep 1
done
unseal
# The kubelet kills a container whose hook fails.
exit 0
{{- else}}
for address in{{range .Replicas}} {{$.PodAddress .}}{{end}}; do
  export VAULT_ADDR="$address"
  unseal
done
{{- end}}
