package storedkeys

import "testing"

func TestPrintsKeys(t *testing.T) {
	for script, want := range map[string]bool{
		`vault operator init`:                                                       true,
		`vault operator init -status || bao operator init`:                          true,
		`if ! vault status; then vault operator init -format=json; fi`:              true,
		`kubectl exec vault-0 -- vault operator init`:                               true,
		`kubectl exec vault-0 -- sh -c 'vault operator init'`:                       true,
		`vault operator init | tee /keys`:                                           true,
		`vault operator init >&2`:                                                   true,
		`vault operator init >/proc/1/fd/1`:                                         true,
		`vault operator init 2>/dev/null`:                                           true,
		`vault operator init >"$F"; cat ${F}`:                                       true,
		`vault operator init >/k; jq -r .root_token </k`:                            true,
		`out=$(vault operator init); echo "$out"`:                                   true,
		`o=$(vault operator init); t=$(echo "$o" | jq -r .root_token); echo "t $t"`: true,
		`log() { echo "$*"; }; o=$(vault operator init); log "got $o"`:              true,
		`set -ex; out=$(vault operator init)`:                                       true,
		`curl -X PUT -d '{"secret_shares":1}' $A/v1/sys/init`:                       true,

		`vault operator init -status`:                                                     false,
		`curl $A/v1/sys/init`:                                                             false,
		`echo "run vault operator init"`:                                                  false,
		`vault operator init -pgp-keys=a -root-token-pgp-key=a`:                           false,
		`vault operator init >/k 2>&1; cat /other`:                                        false,
		`vault operator init | tee /k >/dev/null`:                                         false,
		`vault operator init | gpg -e -r ops`:                                             false,
		`{ vault operator init; } >/k`:                                                    false,
		`vault operator init >/k; jq '.recovery_keys_b64 | length' /k`:                    false,
		`vault operator init >/k; jq .recovery_keys_threshold /k`:                         false,
		`vault operator init >/k; grep -q root_token /k`:                                  false,
		`o=$(vault operator init); echo "${#o}"; echo "$o" | kubectl create -f -`:         false,
		`o=$(vault operator init); vault operator unseal "$(echo "$o" | jq -r .keys[0])"`: false,
		`log() { echo "$*"; }; o=$(vault operator init); log done`:                        false,
		`set -x; set +x; o=$(vault operator init)`:                                        false,
		`f() { f; f; }; f`: false,
	} {
		if got, _ := FollowKeys([]string{"/bin/sh", "-ec", script}, nil); got != want {
			t.Errorf("%s: got %t, want %t", script, got, want)
		}
	}
}
