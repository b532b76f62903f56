package main

import (
	"os"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/fixtures/lab"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// newLab is a lab with this tree's sidecar.
func newLab(t *testing.T) *lab.Lab {
	t.Helper()
	vault := testprogram.Vault(t)
	l, err := lab.New(lab.Config{Vault: vault, Bootstrap: testprogram.Build(t, ".", "failpoints"), Dir: t.TempDir()})
	must(t, err)
	return l
}

// TestRace repeatedly starts three replicas at once. Each round must produce one cluster and one set of keys.
func TestRace(t *testing.T) {
	l := newLab(t)
	rounds := 4
	if os.Getenv(measure) != "" {
		rounds = 50
	}
	r, err := l.Race(t.Context(), rounds, 4, func(one lab.Round) { t.Logf("cluster %s after %.1f s %s", one.ClusterID, one.Seconds, one.Reason) })
	must(t, err)
	must(t, r.Judge())
}

// TestMemoryForgets scans the sidecar's memory for keys 10 s after a first start and 10 s after a later unseal. As a
// control, a scan while it holds keys must find them.
func TestMemoryForgets(t *testing.T) {
	parallel(t)
	scan, err := newLab(t).Scan(t.Context())
	must(t, err)
	var table strings.Builder
	must(t, scan.Table(&table))
	t.Log(table.String())
	must(t, scan.Judge())
}
