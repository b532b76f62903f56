# The sidecar of every Vault in the mutation test. A mutant redefines the hooks, and then main runs.
# Requests use wget, because each start of the Vault CLI takes CPU time from the load.

# Hooks
may_unseal() { true; }
on_key() { true; }
while_unsealed() { true; }
on_stop() { true; }
background() { true; }

keys=/vault/userconfig/vault-keys
data=/vault/data
active=http://vault-active:8200

# The wget of Debian's BusyBox crashes on -T.
get() { timeout 10 wget -qO- "$@" 2>/dev/null; }
token() { tr a-zA-Z A-Za-z <$data/token; }
as_admin() { get --header "X-Vault-Token: $(token)" "$@"; }
is_active() { get "$VAULT_ADDR/v1/sys/leader" | grep -q '"is_self":true'; }

# The test provides the token once Vault is healthy. It is on the volume, so that the rehearsal disarms no mutant.
wait_for_token() { until [ -s $data/token ]; do sleep 1; done; }

wait_for_load() {
  wait_for_token
  until as_admin "$active/v1/vaultproof-probe/metadata?list=true" | grep -q '"keys":\["[^"]*",'; do sleep 0.5; done
}

# copy_database copies an open Bolt database, unless the copy exists. It is consistent if the meta pages did not change
# meanwhile. The files are preallocated, and these Vaults use much less than the part that is copied.
copy_database() {
  [ -e "$2" ] && return
  until dd if="$1" of="$2.part" bs=4M count=1 2>/dev/null &&
    [ "$(head -c 8192 "$1" | md5sum)" = "$(head -c 8192 "$2.part" | md5sum)" ]; do true; done
  mv "$2.part" "$2"
}

# add_tokens copies the tokens and their leases that exist only in the first of two directories of file storage.
add_tokens() {
  for file in "$1"/token/id/_* "$1"/expire/id/auth/token/create/_*; do
    copy=$2${file#"$1"}
    if [ -f "$file" ] && [ ! -e "$copy" ]; then mkdir -p "${copy%/*}" && cp "$file" "$copy"; fi
  done
}

unseal() {
  for file in "$keys"/*; do
    key=$(cat "$file")
    on_key "$key"
    get --post-data "{\"key\":\"$key\"}" "$VAULT_ADDR/v1/sys/unseal" >/dev/null
  done
  submitted=true
}

main() {
  trap 'on_stop; exit 0' TERM
  echo "watching $VAULT_ADDR"
  submitted=false
  background &
  while true; do
    # The keys arrive after the test has unsealed the new Vault, so the sidecar unseals only after a restart.
    case $([ -s "$keys/key1" ] && wget -qO- "$VAULT_ADDR/v1/sys/seal-status" 2>/dev/null) in
    *'"sealed":true'*) may_unseal && unseal ;;
    *'"sealed":false'*) while_unsealed ;;
    esac
    sleep 1 &
    wait $!
  done
}
