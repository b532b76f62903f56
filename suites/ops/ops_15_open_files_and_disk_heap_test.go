package ops

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
)

func TestUsageHasGoLimit(t *testing.T) {
	g := NewWithT(t)
	for text, want := range map[string]int64{"": 0, "off": 0, "3221225400": 3221225400, "512B": 512, "3GiB": 3 << 30} {
		seen, err := parseUsage("Max open files 65536 65536 files\nGOMEMLIMIT=" + text + "\n")
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(seen.goLimit).To(Equal(want), text)
	}
	g.Expect(nearsGoLimit(1<<40, 0)).To(BeFalse())
}

func TestHeapForecast(t *testing.T) {
	// The heap grows from live to 950 MiB between two collections, and the measurement starts at 90% of a cycle.
	for name, c := range map[string]struct {
		live    float64
		cycle   time.Duration
		warning string
		err     error
	}{
		"garbage in a busy Vault":  {live: 250, cycle: 700 * time.Millisecond},
		"garbage in an idle Vault": {live: 250, cycle: 20 * time.Minute},
		"a full, busy Vault":       {live: 800, cycle: 700 * time.Millisecond, warning: "GOMEMLIMIT of 1000 MiB"},
		"a full, idle Vault":       {live: 800, cycle: 20 * time.Minute, warning: "heap of 800 MiB"},
		"no collection":            {live: 250, cycle: time.Hour, err: context.DeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now().Add(-c.cycle * 9 / 10)
				result, err := heapForecast(t.Context(), "vault-0", 1000<<20, func(context.Context) (heapSample, error) {
					elapsed := time.Since(start)
					garbage := (950 - c.live) * float64(elapsed%c.cycle) / float64(c.cycle)
					return heapSample{int64(c.live+garbage) << 20, float64(elapsed / c.cycle)}, nil
				})
				if !errors.Is(err, c.err) {
					t.Errorf("got the error %v, want %v", err, c.err)
				}
				assesstest.Want(t, result, "", c.warning)
			})
		})
	}
}

func TestReadHeap(t *testing.T) {
	g := NewWithT(t)
	read := func(status int, body string) (heapSample, error) {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		}))
		defer server.Close()
		client, err := api.NewClient(&api.Config{Address: server.URL})
		g.Expect(err).NotTo(HaveOccurred())
		return readHeap(t.Context(), client)
	}
	g.Expect(read(http.StatusOK, "# TYPE go_memstats_heap_alloc_bytes gauge\ngo_memstats_heap_alloc_bytes 2e+09\n"+
		"# TYPE go_memstats_last_gc_time_seconds gauge\ngo_memstats_last_gc_time_seconds 17.5\n")).To(Equal(heapSample{2e9, 17.5}))
	_, err := read(http.StatusBadRequest, "prometheus is not enabled")
	g.Expect(err).To(MatchError(errNoHeapMetrics))
	_, err = read(http.StatusForbidden, "")
	g.Expect(err).To(MatchError(ContainSubstring("403")))
}
