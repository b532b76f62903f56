package storage

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A valid marker survives a round trip.
func FuzzMarker(f *testing.F) {
	f.Add([]byte(`{"purpose":"init","claim":"vault-0@2026-01-02T03:04:05Z","at":"2026-01-02T03:04:05Z"}` + "\n"))
	f.Add([]byte(`{"purpose":"restore"}`))
	f.Add([]byte(`{"purpose":"other"}`))
	f.Add([]byte("\x00\x00"))
	f.Fuzz(func(t *testing.T, text []byte) {
		fresh, ok := parseFresh(text)
		if !ok {
			return
		}
		again, err := json.Marshal(fresh)
		if err != nil {
			t.Fatal(err)
		}
		if same, ok := parseFresh(again); !ok || same.Purpose != fresh.Purpose || same.Claim != fresh.Claim || !same.At.Equal(fresh.At) {
			t.Errorf("marker %+v is %+v when read again", fresh, same)
		}
	})
}

// A power failure can leave a marker of any size. An oversized one counts as garbled.
func TestOversizedMarker(t *testing.T) {
	path := t.TempDir()
	d, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(path, fresh), []byte(`{"purpose":"init"}`+strings.Repeat(" ", largestMarker)), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, found, err := d.Fresh(); !found || !errors.Is(err, ErrGarbled) {
		t.Errorf("found %t, error %v; want a garbled marker", found, err)
	}
}
