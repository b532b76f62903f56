package cli

import (
	"bytes"
	"io"
	"testing"
)

func TestPauseDuringPreservesTheExitCode(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir()) // there is no cluster
	for script, want := range map[string]int{"echo done -k": 0, "exit 7": 7, "kill $$": 1} {
		var out bytes.Buffer
		err := Run(t.Context(), []string{"pause-during", "sh", "-c", script}, &out, io.Discard)
		if got := ExitCode(err); got != want {
			t.Errorf("%s: ended with %d (%v), want %d", script, got, err, want)
		}
		if want == 0 && out.String() != "done -k\n" {
			t.Errorf("%s: printed %q", script, out.String())
		}
	}
}
