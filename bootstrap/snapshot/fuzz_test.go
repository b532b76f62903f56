package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// All valid snapshot names sort by time.
func FuzzName(f *testing.F) {
	noon := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	f.Add(Name(noon, 39, "7c9e6679-7425-40de-944b-e07fc1f90ae7"), Name(noon.Add(time.Second), 7, "7c9e6679"))
	f.Add("vault-20260102T120000.5Z-39-7c9e6679.snap", "vault-20260102T120000Z-39-7c9e6679.snap")
	f.Add("vault-20260102T120000Z-39-.snap", "vault-20260102T120000Z-+39-a.snap")
	f.Add("vault-"+strings.Repeat("-", 1000)+".snap", "vault-.snap")
	f.Fuzz(func(t *testing.T, a, b string) {
		atA, clusterA, ok := taken(a)
		if !ok {
			return
		}
		if at, cluster, ok := taken(Name(atA, 39, clusterA)); !ok || !at.Equal(atA) || cluster != clusterA {
			t.Errorf("%q was taken at %s of %s, and by its new name at %s of %s", a, atA, clusterA, at, cluster)
		}
		if atB, _, ok := taken(b); ok && atA.Before(atB) && a > b {
			t.Errorf("%q is older than %q, and sorts after it", a, b)
		}
	})
}

// Only the storage keys in a snapshot are plaintext, so the parser must handle arbitrary bytes.
func FuzzSeal(f *testing.F) {
	state := valid(100)[1].content
	f.Add(state)
	f.Add(state[:len(state)-1])
	f.Add(bytes.Repeat([]byte{0xff}, 20))
	f.Fuzz(func(t *testing.T, state []byte) {
		var info Info
		err := info.readSeal(bytes.NewReader(state))
		if errors.Is(err, errNoSeal) && (info.Shares != 0 || info.Threshold != 0) {
			t.Errorf("%d shares and a threshold of %d with the error %v", info.Shares, info.Threshold, err)
		}
	})
}

func TestAnArchiveOfManyFiles(t *testing.T) {
	files := valid(100)
	for i := range maxFiles {
		files = append(files, file{name: fmt.Sprint("more-", i)})
	}
	if _, err := Check(bytes.NewReader(pack(files))); err == nil || !strings.Contains(err.Error(), "more than 16 files") {
		t.Errorf("error %v, want it to report that there are too many files", err)
	}
}
