package ops

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// shell runs a script as in Vault's container.
func shell(t *testing.T, script string, args ...string) (string, error) {
	t.Helper()
	run := exec.CommandContext(t.Context(), "sh", append([]string{"-c", script, "sh"}, args...)...)
	var stderr bytes.Buffer
	run.Stderr = &stderr
	out, err := run.Output()
	return string(out) + stderr.String(), err
}

func TestAuditReaderScripts(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "audit.log")
	began := time.Now()
	write := func(name, text string, age time.Duration) {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, time.Time{}, began.Add(-age)); err != nil {
			t.Fatal(err)
		}
	}
	want := func(when, script, text string, args ...string) {
		t.Helper()
		if out, err := shell(t, script, append(scriptArgs(file), args...)...); err != nil || out != text {
			t.Errorf("%s: %q, error %v, want %q", when, out, err, text)
		}
	}
	all := []string{"1000", truncationMarker}
	want("a pod that was never active", allRecordsScript, "", all...)
	want("a pod that was never active, at its end", latestScript, "", "4")
	write("audit.log", "new\n", 0)
	want("before any rotation", allRecordsScript, "new\n", all...)
	want("before any rotation, at its end", latestScript, "w\n", "2")
	write("audit.log.1", "older\n", time.Hour)
	write("audit.log.2", "oldest\n", 2*time.Hour)
	write("other.log", "none of it\n", 0)
	write("audited.log", "nor of this\n", 0)
	want("the newest first", allRecordsScript, "new\nolder\noldest\n", all...)
	want("the newest rotated copy too", latestScript, "er\new\n", "3")

	// logrotate puts a date at the end, or before the extension.
	write("audit.log-20261221", "dated\n", time.Minute)
	want("with a date", allRecordsScript, "new\ndated\nolder\noldest\n", all...)
	want("with a date, the newest rotated copy", latestScript, "ed\new\n", "3")
	write("audit.2026-12-20.log", "before\n", 2*time.Minute)
	write("audit-20261219.log.gz", "packed\n", 3*time.Minute)
	want("with a date within", allRecordsScript, "new\ndated\nbefore\npacked\nolder\noldest\n", all...)
	want("with a date within, the newest rotated copy", latestScript, "ed\nre\new\n", "3")

	// At the size limit, the script names the first omitted file.
	want("up to the size limit", allRecordsScript, "new\ndated\nbefore\n\n"+truncationMarker+dir+"/audit-20261219.log.gz\n", "86", truncationMarker)
	want("the end of a file above the size limit", allRecordsScript, "w\n\n"+truncationMarker+file+"\n", "2", truncationMarker)

	// An unreadable file is an error.
	if err := os.Mkdir(filepath.Join(dir, "audit.log.3"), 0o700); err != nil {
		t.Fatal(err)
	}
	if out, err := shell(t, allRecordsScript, append(scriptArgs(file), all...)...); err == nil || !strings.Contains(out, "audit.log.3") {
		t.Errorf("a file that cannot be read: %q, error %v", out, err)
	}
}

func TestAuditFileWithoutExtension(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"audit", "audit-20261221", "auditor"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := shell(t, allRecordsScript, append(scriptArgs(filepath.Join(dir, "audit")), "1000", truncationMarker)...); err != nil || out != "audit\naudit-20261221\n" {
		t.Errorf("%q, error %v, want both files once", out, err)
	}
}

// The kubelet serves only the newest log file, so its first line shows which records are missing.
func TestAuditLogStartTime(t *testing.T) {
	for logLine, want := range map[string]string{
		`2026-12-20T18:38:06.179281021Z {"ti`: "2026-12-20T18:38:06.179281021Z",
		`2026-12-20T18:38:06.179281021+01:00`: "2026-12-20T17:38:06.179281021Z",
		`{"time":"2026-12-20T18:38:06"}`:      "",
		``:                                    "",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if q := r.URL.Query(); r.URL.Path != "/api/v1/namespaces/vault/pods/vault-1/log" || q.Get("timestamps") != "true" || q.Get("limitBytes") != "35" || q.Has("sinceTime") {
				t.Errorf("unexpected request %s", r.URL)
			}
			_, _ = w.Write([]byte(logLine))
		}))
		client, err := kubernetes.NewForConfig(&rest.Config{Host: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		at, err := auditReader{target: &target.Target{Client: client, Namespace: "vault", Container: "vault"}, pod: "vault-1"}.begins(t.Context())
		if got := at.UTC().Format(time.RFC3339Nano); (err == nil) != (want != "") || err == nil && got != want {
			t.Errorf("a log that begins with %q begins at %s (%v), want %q", logLine, got, err, want)
		}
		server.Close()
	}
}
