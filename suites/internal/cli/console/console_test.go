package console

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowSetupIsShortAndNeverSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, last, path := "", time.Now(), filepath.Join(t.TempDir(), "log")
		c := New(writerFunc(func(text string) {
			if time.Since(last) > time.Minute {
				t.Errorf("silent for %s before %q", time.Since(last), text)
			}
			out, last = out+text, time.Now()
		}), path, false)
		_ = c.Track(func() error {
			c.Phase("Prepare images")
			fmt.Fprintln(c.Notices(), "setup: installing docker.io")
			fmt.Fprintln(c.Progress(), "[3/28] cni: done, 3s")
			for range 84 {
				fmt.Fprintln(c.Progress(), "[2/28] etcd: compiling (all done in about 4 min), 1m10s")
				time.Sleep(10 * time.Second)
			}
			c.Phase("Deploy Vault")
			c.Logger().Warn("cgroup v1", "why", "old\nkernel")
			c.Logger().Info("waiting for the stack", "for", "vault-0 is sealed")
			time.Sleep(5 * time.Minute)
			return nil
		})
		c.Logger().Info("prober started")
		c.Close()
		c.Logger().Info("the sandbox is kept")
		for _, want := range []string{
			"installing docker.io", "1/28, about 4 min left; etcd: compiling\n", "✓ Prepare images    14m0s\n",
			`warning: cgroup v1; why: old\`, "vault-0 is sealed\n", "the sandbox is kept",
		} {
			if !strings.Contains(out, want) {
				t.Errorf("%q is missing:\n%s", want, out)
			}
		}
		// The Makefile needs the rest of the 40 lines.
		if strings.Count(out, "\n") > 27 || strings.Contains(out, "prober") || strings.Contains(out, "\x1b") {
			t.Errorf("too much output:\n%s", out)
		}
		if log, err := os.ReadFile(path); strings.Count(string(log), "\n") != 88 {
			t.Errorf("the log is incomplete (%v):\n%s", err, log)
		}
	})
}

func TestDetailsOfFailedSetup(t *testing.T) {
	for name, test := range map[string]struct {
		dir     string
		verbose bool
		want    int
	}{"default": {t.TempDir(), false, tailLines}, "verbose": {t.TempDir(), true, 30}, "no log file": {os.DevNull, false, 30}} {
		var out strings.Builder
		c, failure := New(&out, filepath.Join(test.dir, "log"), test.verbose), errors.New("timeout")
		err := c.Track(func() error {
			c.Phase("Start cluster")
			for i := range 30 {
				c.Logger().Info("step", "n", i)
			}
			return failure
		})
		c.Close()
		got := out.String()
		if err != failure || strings.Count(got, "msg=step") != test.want || !strings.Contains(got, "n=29") || !strings.Contains(got, "✕ Start cluster") {
			t.Errorf("%s: got %v and\n%s", name, err, got)
		}
	}
}

func TestUntrackedCommandPrintsItsLog(t *testing.T) {
	var out strings.Builder
	path := filepath.Join(t.TempDir(), "log")
	c := New(&out, path, false)
	c.Phase("Prepare images")
	c.Logger().Info("recovered")
	if _, err := os.Stat(path); err == nil || !strings.HasPrefix(out.String(), "time=") {
		t.Errorf("got %q, and for the log file %v", &out, err)
	}
}

func TestHiddenLogPrintsOnlyWarnings(t *testing.T) {
	for verbose, want := range map[bool]int{false: 1, true: 3} {
		var out strings.Builder
		c := New(&out, filepath.Join(t.TempDir(), "log"), verbose)
		restore := c.HideLog()
		c.Logger().Info("found the Vault under test")
		c.Logger().Warn("cannot renew the token", "reason", "denied")
		restore()
		c.Logger().Info("the sandbox is kept")
		if got := out.String(); strings.Count(got, "level=") != want || !strings.Contains(got, "cannot renew the token") {
			t.Errorf("verbose %t: want the warning and %d log lines:\n%s", verbose, want, got)
		}
	}
}

func TestStepsAreLinesOfProgress(t *testing.T) {
	var out strings.Builder
	c := New(&out, filepath.Join(t.TempDir(), "log"), false)
	defer c.ShowSteps()()
	c.Logger().Info("starting a copy", "image", "vault:2")
	restore := c.HideLog()
	c.Logger().Info("found the Vault under test")
	restore()
	c.Logger().Warn("no stand-in")
	c.Logger().Info("done")
	const want = "  … starting a copy; image: vault:2\n  ! warning: no stand-in\n  … done\n"
	if out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}
