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
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic/fake"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/assess/assesstest"
	"github.com/vaultproof/vaultproof/suites/internal/sidecar"
)

func TestVelero(t *testing.T) {
	const none = "no backup of this Vault"
	for name, c := range map[string]struct{ template, phase, defect, warning string }{
		"all namespaces":   {"", "Completed", "", ""},
		"failed":           {"includedNamespaces: [pro*], labelSelector: {matchLabels: {app: vault}}", "Failed", "its last Backup, daily-1, has the phase Failed", ""},
		"partially failed": {"", "PartiallyFailed", "", "PartiallyFailed"},
		"other namespace":  {"includedNamespaces: [shop]", "Failed", "", none},
		"excluded":         {"excludedNamespaces: [prod]", "Failed", "", none},
		"other pods":       {"labelSelector: {matchLabels: {app: shop}}", "Failed", "", none},
		"without volumes":  {"snapshotVolumes: false", "Completed", "", none},
	} {
		t.Run(name, func(t *testing.T) {
			var objects []runtime.Object
			for _, text := range []string{
				`kind: Schedule, metadata: {namespace: velero, name: daily}, spec: {schedule: "0 3 * * *", template: {` + c.template + `}}`,
				`kind: Backup, metadata: {namespace: velero, name: daily-1, labels: {velero.io/schedule-name: daily}}, status: {completionTimestamp: "2026-06-01T03:10:00Z", phase: ` + c.phase + `}`,
			} {
				object := &unstructured.Unstructured{}
				if err := yaml.Unmarshal([]byte("{apiVersion: velero.io/v1, "+text+"}"), object); err != nil {
					t.Fatal(err)
				}
				objects = append(objects, object)
			}
			lists := map[schema.GroupVersionResource]string{velero.WithResource("schedules"): "ScheduleList", velero.WithResource("backups"): "BackupList"}
			search := vault.Velero(t.Context(), fake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), lists, objects...))
			assesstest.Want(t, search.Evaluate(target.FileBackup{}, now), c.defect, c.warning)
		})
	}
}

// The cases use the sidecar's own type, so that a renamed field fails here.
func TestSidecar(t *testing.T) {
	soon := now.Add(time.Minute)
	for name, c := range map[string]struct {
		snapshot        *status.Snapshot
		defect, warning string
	}{
		"disabled":       {nil, "", "no backup of this Vault"},
		"current":        {&status.Snapshot{At: now.Add(-time.Hour), Due: soon}, "", ""},
		"after failover": {&status.Snapshot{At: now.Add(-9 * day), Due: soon}, "", ""},
		"retrying":       {&status.Snapshot{Due: now.Add(-time.Minute), LastError: "bucket is gone"}, "", "bucket is gone"},
		"failing":        {&status.Snapshot{Due: now.Add(-time.Hour), LastError: "bucket is gone"}, "bucket is gone", ""},
		"does not restore": {&status.Snapshot{Due: soon, Stored: &status.StoredSnapshots{Drill: &status.Drill{Snapshot: "s1", Error: "wrong keys"}}},
			"could not restore snapshot s1", ""},
	} {
		t.Run(name, func(t *testing.T) {
			text, err := json.Marshal(status.Status{Pod: "vault-0", Since: now.Add(-day), Snapshot: c.snapshot})
			var read sidecar.Status
			if err != nil || json.Unmarshal(text, &read) != nil {
				t.Fatalf("cannot decode %s (%v)", text, err)
			}
			assesstest.Want(t, Search{Sources: Sidecar(read, now)}.Evaluate(target.FileBackup{MaxAge: "2h"}, now), c.defect, c.warning)
		})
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
		assesstest.Want(t, Automated(t.Context(), client).Evaluate(target.FileBackup{MaxAge: "1h"}, now), defect, "")
	}
}
