package backup

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

// The cases use the sidecar's own type, so that a renamed field fails here.
func TestSidecar(t *testing.T) {
	soon := now.Add(time.Minute)
	for name, c := range map[string]struct {
		snapshot        *status.Snapshot
		defect, warning string
	}{
		"disabled":       {nil, "no backup of this Vault", ""},
		"current":        {&status.Snapshot{At: now.Add(-time.Hour), Due: soon}, "", ""},
		"after failover": {&status.Snapshot{At: now.Add(-9 * day), Due: soon}, "", ""},
		"retrying":       {&status.Snapshot{At: now.Add(-time.Hour), Due: now.Add(-time.Minute), LastError: "bucket is gone"}, "", "bucket is gone"},
		"failing":        {&status.Snapshot{At: now.Add(-2 * time.Hour), Due: now.Add(-time.Hour), LastError: "bucket is gone"}, "bucket is gone", ""},
		"does not restore": {&status.Snapshot{Due: soon, Stored: &status.StoredSnapshots{Drill: &status.Drill{Snapshot: "s1", Error: "wrong keys"}}},
			"could not restore snapshot s1", ""},
	} {
		t.Run(name, func(t *testing.T) {
			text, err := json.Marshal(status.Status{Pod: "vault-0", Since: now.Add(-day), Snapshot: c.snapshot})
			var read sidecar.Status
			if err != nil || json.Unmarshal(text, &read) != nil {
				t.Fatalf("cannot decode %s (%v)", text, err)
			}
			assesstest.Want(t, Search{Sources: Sidecar(read, time.Hour, now)}.Evaluate(target.FileBackup{MaxAge: "2h"}, now), c.defect, c.warning)
		})
	}
}

func TestSnapshotInterval(t *testing.T) {
	for _, c := range []struct {
		sidecar corev1.Container
		want    time.Duration
	}{
		{corev1.Container{}, time.Hour},
		{corev1.Container{Env: []corev1.EnvVar{{Name: "SNAPSHOT_EVERY", Value: "6h"}}}, 6 * time.Hour},
		{corev1.Container{Env: []corev1.EnvVar{{Name: "SNAPSHOT_EVERY", ValueFrom: &corev1.EnvVarSource{}}}}, 0},
		{corev1.Container{EnvFrom: []corev1.EnvFromSource{{}}}, 0},
		{corev1.Container{Args: []string{"--snapshot-every=6h"}}, 0},
	} {
		c.sidecar.Name = "bootstrap"
		if got := SnapshotInterval(corev1.PodSpec{Containers: []corev1.Container{{Name: "vault"}, c.sidecar}}, "bootstrap"); got != c.want {
			t.Errorf("%+v: got %s, want %s", c.sidecar, got, c.want)
		}
	}
}

func TestAutomated(t *testing.T) {
	for failure, defect := range map[string]string{"": "", "access denied": "configuration hourly: its last snapshot failed"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/status/hourly") {
				fmt.Fprintf(w, `{"data": {"last_snapshot_end": "2026-06-01T13:30:00+02:00", "last_snapshot_error": %q}}`, failure)
			} else {
				fmt.Fprint(w, `{"data": {"keys": ["hourly"]}}`)
			}
		}))
		t.Cleanup(server.Close)
		client, err := api.NewClient(&api.Config{Address: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		assesstest.Want(t, Automated(t.Context(), client).Evaluate(target.FileBackup{}, now), defect, "")
		if failure == "" {
			assesstest.Want(t, Automated(t.Context(), client).Evaluate(target.FileBackup{MaxAge: "1h"}, now), "", "")
		}
	}
}
