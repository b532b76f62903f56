package bootstrap

import (
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestHaveOnlyFailedHandshakes(t *testing.T) {
	for name, c := range map[string]struct {
		received rogueCounts
		want     string
	}{
		"verifies":               {rogueCounts{Handshakes: 9}, ""},
		"skips verification":     {rogueCounts{Handshakes: 9, Completed: 9, ApplicationBytes: 812}, "sent 812 bytes"},
		"plaintext":              {rogueCounts{ApplicationBytes: 60}, "sent 60 bytes"},
		"accepts, sends nothing": {rogueCounts{Handshakes: 9, Completed: 1}, "accepted a certificate"},
		"never tried":            {rogueCounts{}, "was not tested"},
	} {
		err := matchResult(c.received, haveOnlyFailedHandshakes())
		testutil.WantError(t, name, err, c.want)
	}
}

func TestLastRogueCounts(t *testing.T) {
	const log = `{"time":"2026-05-01T12:00:00Z","level":"INFO","msg":"listening as a rogue","address":"127.0.0.1:8200"}
{"connections":0,"handshakes":0,"completed":0,"applicationBytes":0}
{"connections":2,"handshakes":3,"completed":1,"applicationBytes":14}
not JSON
`
	got, err := lastRogueCounts(log)
	if want := (rogueCounts{Handshakes: 3, Completed: 1, ApplicationBytes: 14}); err != nil || got != want {
		t.Errorf("%+v (%v), want %+v", got, err, want)
	}
	if _, err := lastRogueCounts(strings.SplitAfter(log, "\n")[0]); err == nil {
		t.Error("a log without counts is treated as zero counts")
	}
}

func TestReplaceVault(t *testing.T) {
	tw, set, _ := stackTestPod(t)
	replaceVault(&tw.pod.Spec, "vault", "registry.test/prober:v1")
	for i, c := range tw.pod.Spec.Containers {
		if c.Name != "vault" {
			if c.Image != set.Spec.Template.Spec.Containers[i].Image {
				t.Errorf("container %s is %s", c.Name, c.Image)
			}
			continue
		}
		if c.Image != "registry.test/prober:v1" {
			t.Errorf("the rogue is %s", c.Image)
		}
		if c.LivenessProbe != nil || c.Lifecycle != nil || len(c.VolumeMounts) > 0 || len(c.Env) > 0 {
			t.Error("the rogue has what only Vault needs")
		}
		if s := c.SecurityContext; s == nil || s.ReadOnlyRootFilesystem == nil || !*s.ReadOnlyRootFilesystem || len(s.Capabilities.Drop) == 0 {
			t.Error("the rogue is less restricted than Vault")
		}
	}
}
