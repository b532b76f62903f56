package installer

import (
	"log"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestManifestsWithoutClusterWarnOfLowMemoryLimit(t *testing.T) {
	defer log.SetOutput(log.Writer())
	for limit, want := range map[string]int{"1Gi": 1, "2Gi": 0} {
		var logged strings.Builder
		log.SetOutput(&logged)
		patch := stack.Patch{Text: "kind: StatefulSet\nmetadata: {name: vault}\n" +
			"spec: {template: {spec: {containers: [{name: vault, resources: {limits: {memory: " + limit + "}}}]}}}"}
		d, _, err := Settings{
			Host: "vault.example.com", Registry: "registry.example.com", Custody: Custody{Project: "example"},
			VaultVersion: "2.2.2", Seal: stack.Shamir, Snapshots: stack.NoSnapshots,
			Platform: platformGKE, APIServer: []string{"192.0.2.1:443"}, Patches: []Patch{{loaded: patch}},
		}.WithoutCluster()
		testutil.Must(t, err)
		_, err = Preview(d.Stack) // the command validates the patches afterward
		testutil.Must(t, err)
		got := strings.Count(logged.String(), "memory limit")
		if got != want {
			t.Errorf("a limit of %s logs %d warnings, want %d:\n%s", limit, got, want, &logged)
		}
	}
}
