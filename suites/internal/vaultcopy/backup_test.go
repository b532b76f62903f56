package vaultcopy

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// saveBackup takes a snapshot as a nightly job does.
func saveBackup(t testing.TB, root *api.Client) (path string, content []byte) {
	t.Helper()
	var saved bytes.Buffer
	must(t, root.Sys().RaftSnapshot(&saved))
	path = filepath.Join(t.TempDir(), "nightly.snap")
	must(t, os.WriteFile(path, saved.Bytes(), 0o600))
	return path, saved.Bytes()
}

func openBackup(t testing.TB, path string) *Archive {
	t.Helper()
	a, err := OpenArchive(t.Context(), path)
	must(t, err)
	t.Cleanup(a.Close)
	return a
}

// adding returns a function that adds settings to a configuration.
func adding(t testing.TB, settings ...vaulthcl.Block) func(string) string {
	return func(config string) string {
		files := map[string]string{"certificate": "-----BEGIN CERTIFICATE-----", "config": config}
		for _, setting := range settings {
			must(t, addSettings(files, setting))
		}
		return files["config"]
	}
}

func TestABackupIsRestoredWithOnlyTheUnsealKeys(t *testing.T) {
	t.Parallel()
	o, root := startOriginal(t, launch{binary: *oldVault})
	path, _ := saveBackup(t, root)
	must(t, root.Sys().PutPolicy("later", `path "a" { capabilities = ["read"] }`))
	must(t, os.Chtimes(path, time.Unix(0, 0), time.Unix(0, 0)))
	archive := openBackup(t, path)
	must(t, archive.openWith(t.Context(), o))
	p := archive.past()
	r := &session{original: o, past: p, result: &Result{}}
	if age := time.Since(p.at); age.Abs() > time.Hour {
		t.Errorf("the snapshot is dated %s, want the time at which it was taken", p.at)
	}
	for _, binary := range []string{*oldVault, *newVault} {
		t.Run("copy", func(t *testing.T) {
			var trial Trial
			l := launch{binary: binary, count: copyReplicas, edit: adding(t, allowRootGeneration)}
			l.use(t, func(c *raftCopy) error { return r.exercise(t.Context(), c, &trial, 0, forRollback) })
			if len(trial.Refused) > 0 || trial.Open <= 0 || p.has.has[partPolicies]["app"] == "" || p.has.has[partPolicies]["later"] != "" {
				t.Errorf("got %+v with policies %v, want the contents of the snapshot", trial, p.has.has[partPolicies])
			}
		})
	}
}

func TestASettingIsAddedToJSON(t *testing.T) {
	got := adding(t, allowRootGeneration)(`{"enable_unauthenticated_access": ["rekey"], "storage": {"raft": {"path": "/data"}}}`)
	if want := `{"enable_unauthenticated_access":["generate-root"],"storage":{"raft":{"path":"/data"}}}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
