package bounded

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

func TestReadFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "settings.yaml")
	if err := os.WriteFile(path, make([]byte, 2048), 0o600); err != nil {
		t.Fatal(err)
	}
	if text, err := ReadFile(path, 2048); err != nil || len(text) != 2048 {
		t.Errorf("%d bytes and %v, want a file that is as large as its limit", len(text), err)
	}
	if _, err := ReadFile(path, 1024); !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), "1 KiB") {
		t.Errorf("error %v, want one that names the file and its limit", err)
	}
	if _, err := ReadFile("/dev/zero", 1<<20); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a file without a size: error %v", err)
	}
	if _, err := ReadFile(path+"x", 1024); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("no file: error %v", err)
	}
	if _, err := ReadFile(filepath.Dir(path), 1<<20); err == nil {
		t.Error("a folder was read")
	}
}

func TestSize(t *testing.T) {
	for bytes, want := range map[int64]string{0: "0 bytes", 1023: "1023 bytes", 1025: "1025 bytes", 64 << 10: "64 KiB", 3 << 20: "3 MiB", 2048 << 30: "2048 GiB"} {
		if got := Size(bytes); got != want {
			t.Errorf("%d is %q, want %q", bytes, got, want)
		}
	}
}

func TestSentence(t *testing.T) {
	if got := Sentence(errors.New("wrong:\n  line 1: a\n  line 2: b")); got != "wrong: line 1: a line 2: b" {
		t.Errorf("%q", got)
	}
	if got := Sentence(errors.New(strings.Repeat("é", 10_000))); len(got) > longestSentence+4 || !strings.HasSuffix(got, "é …") {
		t.Errorf("%d bytes: %q", len(got), got)
	}
}

func TestALineThatNeverEnds(t *testing.T) {
	endless := io.MultiReader(strings.NewReader("a\n"), io.LimitReader(zeros{}, 64<<20), strings.NewReader("\nb"))
	var seen []Line
	for line, err := range Lines(endless, 1000) {
		if err != nil {
			t.Fatal(err)
		}
		line.Text = bytes.Clone(line.Text)
		seen = append(seen, line)
	}
	if len(seen) != 3 || string(seen[0].Text) != "a" || string(seen[2].Text) != "b" || seen[2].Number != 3 {
		t.Fatalf("%d lines, want the long one to hide no other", len(seen))
	}
	if err := seen[1].Err(); len(seen[1].Text) != 1000 || err == nil || !strings.Contains(err.Error(), "1000 bytes") {
		t.Errorf("%d bytes of the long line, error %v", len(seen[1].Text), err)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func TestLinesReportsTheLineOfAReadError(t *testing.T) {
	broken := errors.New("no route to host")
	n, last := 0, error(nil)
	for line, err := range Lines(io.MultiReader(strings.NewReader("a\nhal"), iotest.ErrReader(broken)), 1000) {
		n, last = line.Number, err
	}
	if n != 2 || !errors.Is(last, broken) {
		t.Errorf("line %d, error %v; want the read error on line 2", n, last)
	}
}

func FuzzLines(f *testing.F) {
	for _, text := range []string{"", "\n", "a", "a\n", "a\n\nb", "\r\n", strings.Repeat("x", 70<<10) + "\ny", strings.Repeat("x\n", 40<<10)} {
		f.Add(text, 100)
		f.Add(text, 1)
		f.Add(text, 66<<10)
	}
	f.Fuzz(func(t *testing.T, text string, longest int) {
		longest = max(1, min(longest, 1<<20))
		var got []Line
		for line, err := range Lines(strings.NewReader(text), longest) {
			if err != nil {
				t.Fatal(err)
			}
			line.Text = bytes.Clone(line.Text)
			got = append(got, line)
		}
		n := 0
		for want := range strings.Lines(text) {
			complete := strings.TrimSuffix(want, "\n")
			if n >= len(got) || string(got[n].Text) != complete[:min(len(complete), longest)] ||
				got[n].Cut != (len(complete) > longest) || got[n].Torn != (len(complete) == len(want)) || got[n].Number != n+1 {
				t.Fatalf("line %d of %.100q is wrong", n+1, text)
			}
			n++
		}
		if n != len(got) {
			t.Fatalf("%d lines, want %d", len(got), n)
		}
	})
}
