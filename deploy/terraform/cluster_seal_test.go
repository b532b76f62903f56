package terraform

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func withSeal(seal string) []string { return append(slices.Clone(requiredVariables), "SEAL="+seal) }

// withSealKey adds the Cloud KMS key to a state.
func withSealKey(state string) string {
	const key = `{"mode":"managed","type":"google_kms_crypto_key","name":"seal","instances":[{"attributes":{}}]},`
	return strings.Replace(state, `"resources":[`, `"resources":[`+key, 1)
}

func TestClusterRemembersTheSealAndKeepsItsKey(t *testing.T) {
	const (
		seal       = " -var seal=gcpckms"
		apply      = "terraform[my-project] apply" + sure + seal
		setting    = "\"seal\": \"gcpckms://projects/p/locations/l/keyRings/r/cryptoKeys/seal\"\n"
		keepTheKey = "terraform[my-project] state rm module.gke.google_kms_crypto_key.seal module.gke.google_kms_key_ring.seal"
	)
	d := newWorkstation(t)
	d.write("protected-false", withSealKey(stateWith(false)))
	d.write("protected-true", withSealKey(stateWith(true)))
	expectCalls := func(command string, settings []string, want ...string) {
		t.Helper()
		output, calls, err := d.cluster(command, settings...)
		if err != nil {
			t.Fatalf("%s: %v\n%s", command, err, output)
		}
		if !slices.Equal(calls, want) {
			t.Errorf("%s called\n%s\nwant\n%s", command, strings.Join(calls, "\n"), strings.Join(want, "\n"))
		}
	}
	stackFile := func() string {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(d.dir, "out/my-project/stack.yaml"))
		testutil.Must(t, err)
		return string(text)
	}
	afterApply := deployment[1:]

	d.write("seal", setting)
	expectCalls("up", withSeal("gcpckms"), append([]string{enables, initial, apply + open, apply}, afterApply...)...)
	expectCalls("up", requiredVariables, append([]string{enables, initial, apply}, afterApply...)...)
	if strings.Count(stackFile(), setting) != 1 {
		t.Errorf("want the seal once in stack.yaml:\n%s", stackFile())
	}

	expectCalls("down", []string{"DELETE=my-project"},
		initial, reaches, removes, apply+open+kept+" -target=module.gke.google_container_cluster.vault",
		keepTheKey, "terraform[my-project] destroy"+sure+seal+open, forgets)

	d.without("seal")
	expectCalls("up", requiredVariables,
		append([]string{enables, initial, "terraform[my-project] apply" + sure + open}, deployment...)...)
	if strings.Contains(stackFile(), "seal") {
		t.Errorf("a new Shamir deployment has the previous seal in stack.yaml:\n%s", stackFile())
	}
}
