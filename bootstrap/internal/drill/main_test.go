package drill

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
)

func TestParse(t *testing.T) {
	good := []string{"-custody-project=p", "-snapshot-url=gs://b/p"}
	none := func(string) (string, bool) { return "", false }
	if c, err := parse(good, none); err != nil || c.every != 24 || c.interval != time.Hour {
		t.Errorf("%+v, error %v; want a drill a day", c, err)
	}
	for name, tt := range map[string]struct{ flag, want string }{
		"nowhere":    {"-snapshot-url=", "-snapshot-url"},
		"latest":     {"-from=latest", "name of a snapshot"},
		"never":      {"-snapshot-drill=0", "-snapshot-drill"},
		"odd seal":   {"-threshold=6", "-threshold"},
		"no custody": {"-custody-project=", "-custody-project"},
	} {
		if _, err := parse(append(good[:2:2], tt.flag), none); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: error %v, want one with %s", name, err, tt.want)
		}
	}
}

// TestCopy: the copy is this program, and can be started.
func TestCopy(t *testing.T) {
	path := filepath.Join(t.TempDir(), "bootstrap")
	if err := Main(t.Context(), []string{"-copy-to", path}, func(string) (string, bool) { return "", false }, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	self, err := os.Stat("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	if fi, err := os.Stat(path); err != nil || fi.Size() != self.Size() || fi.Mode().Perm()&0o111 != 0o111 {
		t.Errorf("the copy is %+v, error %v", fi, err)
	}
}

func TestDue(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	d := &drill{between: 24 * time.Hour}
	for name, tt := range map[string]struct {
		last snapshot.Drill
		want bool
	}{
		"never before":    {snapshot.Drill{}, true},
		"a day ago":       {snapshot.Drill{Snapshot: "s", At: now.Add(-23*time.Hour - 30*time.Minute)}, true},
		"half a day ago":  {snapshot.Drill{Snapshot: "s", At: now.Add(-12 * time.Hour)}, false},
		"failed just now": {snapshot.Drill{Snapshot: "s", At: now, Error: "e"}, true},
	} {
		if got := d.due(tt.last, snapshot.Found{At: now}); got != tt.want {
			t.Errorf("%s: due %t, want %t", name, got, tt.want)
		}
	}
}
