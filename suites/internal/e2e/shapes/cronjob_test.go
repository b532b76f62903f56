//go:build e2e

package shapes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// unscheduledBound is the bound of the re-unseal promise for an unsealer that runs continuously.
const unscheduledBound = 20 * time.Second

// verifyScheduledUnsealer requires that neither the second of a restart nor the target file decides the result.
func (r row) verifyScheduledUnsealer(t *testing.T, run command) {
	file := filepath.Join(t.TempDir(), "target.yaml")
	harness.Must(t, os.WriteFile(file, []byte("unsealer: our CronJob\n"), 0o600))
	t.Run("named", func(t *testing.T) { r.restartAtEachSecond(t, run, "named", "--target", file) })
	t.Run("discovered", func(t *testing.T) { r.restartAtEachSecond(t, run, "discovered") })
}

func (r row) restartAtEachSecond(t *testing.T, run command, name string, flags ...string) {
	until := func(second int) int { return (second - time.Now().Second() + 60) % 60 }
	var longest time.Duration
	for left := slices.Clone(r.startSeconds); len(left) > 0; {
		second := slices.MinFunc(left, func(a, b int) int { return until(a) - until(b) })
		left = slices.DeleteFunc(left, func(other int) bool { return other == second })
		harness.Must(t, timeline.Sleep(t.Context(), time.Duration(until(second))*time.Second))

		got, exitCode := run.execute(t, fmt.Sprintf("%s-%d", name, second), slices.Concat(run.faults, flags))
		if err := r.verify(got, exitCode); err != nil {
			t.Errorf("at second %d: %v", second, err)
		}
		reunseal := promiseOf(got, report.Reunseal)
		t.Logf("at second %d: %s", second, reunseal)
		if reunseal.Status != report.Held {
			t.Errorf("at second %d, re-unseal is %s", second, reunseal)
		}
		longest = max(longest, time.Duration(reunseal.LongestMS)*time.Millisecond)
	}
	if longest <= unscheduledBound {
		t.Errorf("no pod was sealed for longer than %s, so the runs did not need the CronJob's interval", longest)
	}
}
