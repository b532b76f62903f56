package fault

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestJournalReturnsOpenEntries(t *testing.T) {
	path := filepath.Join(t.TempDir(), JournalFile)
	j, err := OpenJournal(path, "run-1")
	if err != nil {
		t.Fatal(err)
	}
	a, b := Ref{Kind: "PodChaos", Namespace: "vault", Name: "a"}, Ref{Kind: "NetworkChaos", Namespace: "vault", Name: "b"}
	for _, step := range []error{j.Begin(a), j.Begin(b), j.Done(a), j.Close()} {
		if step != nil {
			t.Fatal(step)
		}
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	open, _, err := Open(file)
	testutil.Must(t, err)
	if len(open) != 1 || open[0].Ref != b || open[0].Run != "run-1" {
		t.Errorf("open entries %+v; want only %s", open, b)
	}
}

func TestJournalSkipsOnlyCorruptLines(t *testing.T) {
	whole := func(name string) string { return `{"run":"r","ref":{"kind":"PodChaos","name":"` + name + `"}}` + "\n" }
	for name, test := range map[string]struct {
		text   string
		broken int
	}{
		"cut at the end":         {whole("a") + whole("b") + `{"run":"r","ref":{"ki`, 1},
		"cut in the middle":      {whole("a") + `{"run":"r","ref":{"ki` + "\n" + whole("b"), 1},
		"garbage, at length":     {strings.Repeat("\x00", 1<<17) + "\n" + whole("a") + whole("b"), 1},
		"an entry without a ref": {whole("a") + `{"run":"r"}` + "\n" + whole("b"), 1},
		"an empty line":          {whole("a") + "\n" + whole("b"), 0},
		"no final newline":       {whole("a") + strings.TrimSpace(whole("b")), 0},
	} {
		open, broken, err := Open(strings.NewReader(test.text))
		if err != nil || len(open) != 2 || open[1].Ref.Name != "b" || len(broken) != test.broken {
			t.Errorf("%s: open %v, broken %q (%v); want a and b, and %d broken", name, open, broken, err, test.broken)
		}
	}
}

// A crash or a temporarily full disk can truncate a line. The next entry must start on a new line.
func TestJournalAppendsAfterAPartialLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), JournalFile)
	if err := os.WriteFile(path, []byte(`{"run":"r","re`), 0o600); err != nil {
		t.Fatal(err)
	}
	j, err := OpenJournal(path, "r")
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	a, b := Ref{Kind: "PodChaos", Name: "a"}, Ref{Kind: "PodChaos", Name: "b"}
	if err := j.Begin(a); err != nil {
		t.Fatal(err)
	}
	disk := j.file
	j.file, err = os.Open(path) // read-only
	if err != nil {
		t.Fatal(err)
	}
	if err := j.Begin(b); err == nil {
		t.Fatal("a failed write was not reported")
	}
	j.file.Close()
	j.file = disk
	if _, err := disk.WriteString(`{"run":"r","ref":{"kind`); err != nil { // the partial write
		t.Fatal(err)
	}
	if err := j.Begin(b); err != nil {
		t.Fatal(err)
	}
	if open := openEntries(t, path); len(open) != 2 || open[0].Ref != a || open[1].Ref != b {
		t.Errorf("open are %v, want %s and %s", open, a, b)
	}
}

func TestJournalAfterTheDiskIsGone(t *testing.T) {
	j, err := OpenJournal(filepath.Join(t.TempDir(), JournalFile), "r")
	if err != nil {
		t.Fatal(err)
	}
	j.Close()
	if err := j.Begin(Ref{Kind: "PodChaos", Name: "a"}); err == nil {
		t.Error("Begin on a closed journal succeeded: a fault would have been injected without record")
	}
}
