package run

import (
	"errors"
	"flag"
	"log/slog"
	"os"
	"strings"
	"time"
)

// processStart is slightly before "go test" starts its timer.
var processStart = time.Now()

// goTest provides the deadline of "go test -timeout" to specs, which have no testing.T.
type goTest struct{}

func (goTest) Deadline() (time.Time, bool) { return TestDeadline() }

// TestDeadline returns when "go test -timeout" stops this process, if it does.
func TestDeadline() (time.Time, bool) {
	var timeout time.Duration
	if f := flag.Lookup("test.timeout"); f != nil {
		timeout, _ = time.ParseDuration(f.Value.String())
	}
	for _, arg := range os.Args {
		if value, found := strings.CutPrefix(arg, "-test.timeout="); found && !flag.Parsed() { // in TestMain
			timeout, _ = time.ParseDuration(value)
		}
	}
	return processStart.Add(timeout), timeout > 0
}

// DisableTestCache keeps "go test" from replaying a verdict about a cluster that may have changed. The go command
// caches a result only if it can read the test's log of inputs. Package testing has no API for this.
func DisableTestCache() {
	if f := flag.Lookup("test.testlogfile"); f != nil && f.Value.String() != "" {
		if err := os.Remove(f.Value.String()); err != nil && !errors.Is(err, os.ErrNotExist) {
			slog.Warn("go test may cache this result: pass -count=1", "reason", err.Error())
		}
	}
}
