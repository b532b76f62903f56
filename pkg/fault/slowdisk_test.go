package fault

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func TestWrites(t *testing.T) {
	var w writes
	if err := w.read("5\n1234\n"); err != nil || w.limit != 5 || w.served != 1234 {
		t.Errorf("%+v (%v)", w, err)
	}
	if err := w.read("5\n"); err != nil || w.served != 0 {
		t.Errorf("before the first write: %+v (%v)", w, err)
	}
	for _, output := range []string{"", "max\n12", "5\nmany"} {
		if err := w.read(output); err == nil {
			t.Errorf("%q is taken for a count", output)
		}
	}
}

func TestAtTheLimit(t *testing.T) {
	start := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	look := func(after time.Duration, limit, served int) writes {
		return writes{at: start.Add(after), limit: limit, served: served}
	}
	first := look(0, 10, 100)
	for name, c := range map[string]struct {
		first, now writes
		want       bool
		wantText   string
	}{
		"at the limit":   {first, look(3*time.Second, 10, 130), true, "10.0 writes per second under a limit of 10"},
		"little to do":   {first, look(3*time.Second, 10, 103), false, "1.0 writes per second"},
		"not held back":  {first, look(3*time.Second, 10, 1000), false, "300.0 writes per second"},
		"another limit":  {first, look(3*time.Second, 20, 130), false, "under a limit of 20"},
		"looked at once": {writes{}, first, false, "counted only once"},
	} {
		evidence, got := atTheLimit(c.first, c.now, 10)
		if got != c.want || !strings.Contains(evidence, c.wantText) {
			t.Errorf("%s: witness %v (%s), want %v with %q", name, got, evidence, c.want, c.wantText)
		}
	}
}

// Regular files stand in for cgroup v1 and v2. Unlike the real ones, they keep exactly what was written.
func TestLimitsOfACgroup(t *testing.T) {
	for version, c := range map[string]struct {
		files                 map[string]string
		limited, count, freed string
	}{
		"v1": {map[string]string{"blkio.throttle.write_iops_device": "", "blkio.throttle.io_serviced": "8:0 Read 4\n8:0 Write 21\nTotal 25\n"}, "8:0 7", "7\n21", "8:0 0"},
		"v2": {map[string]string{"io.max": "", "io.stat": "8:0 rbytes=1 wbytes=2 rios=4 wios=21 dbytes=0 dios=0\n"}, "8:0 wiops=7", "7\n21", "8:0 wiops=max"},
	} {
		pid, root := sleeper(t), t.TempDir()
		dir := filepath.Join(root, "pod", "cri-containerd-"+pid+".scope")
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		c.files["cgroup.procs"] = pid + "\n"
		limits := ""
		for name, content := range c.files {
			path := filepath.Join(dir, name)
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			if content == "" {
				limits = path
			}
		}
		run := func(script string, args ...string) string {
			t.Helper()
			return shell(t, processesGiven+strings.ReplaceAll(script, "/host-sys/fs/cgroup /sys/fs/cgroup", root), append([]string{pid}, args...)...)
		}
		now := func() string {
			raw, err := os.ReadFile(limits)
			if err != nil {
				t.Fatal(err)
			}
			return strings.TrimSpace(string(raw))
		}
		if got := run(unthrottleScript); got != "" {
			t.Errorf("%s: freed %q of a container without limits", version, got)
		}
		run(throttleScript, "8:0", "7")
		if now() != c.limited {
			t.Errorf("%s: limits are %q, want %q", version, now(), c.limited)
		}
		if got := run(countScript, "8:0"); got != c.count {
			t.Errorf("%s: counted %q, want %q", version, got, c.count)
		}
		for _, ours := range [][]string{{"8:0", "10"}, {"8:16", "7"}} {
			if got := run(unthrottleScript, ours...); got != "" || now() != c.limited {
				t.Errorf("%s: freed %q, which an operator had limited", version, got)
			}
		}
		if got := run(unthrottleScript, "8:0", "7"); got != "device 8:0" || now() != c.freed {
			t.Errorf("%s: freed %q, limits are %q, want %q", version, got, now(), c.freed)
		}
	}
}

// A throttled disk serves writes at the limit, and an unthrottled one at Vault's own rate.
func TestSlowDiskIsWitnessedByTheWriteRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, rate, limited := time.Now(), 10.0, false
		env := aCluster(t, func(output string, _ kube.Command) (string, error) {
			switch output {
			case diskScript:
				return "8:0\n", nil
			case throttleScript:
				limited = true
			case countScript:
				return fmt.Sprintf("10\n%.0f\n", rate*time.Since(began).Seconds()), nil
			case unthrottleScript:
				if limited {
					limited = false
					return "device 8:0\n", nil
				}
			}
			return "", nil
		})
		f := &SlowDisk{Env: env, Pod: "vault-0", Folder: "/vault/data", Writes: 10, Duration: time.Minute}
		mustHit(t, f, env, "on device 8:0 of pod vault-0 the kernel served")
		if limited {
			t.Error("the limit is there still")
		}
		rate = 300
		mustMiss(t, f, slowFor+time.Second)

		nowhere := aCluster(t, func(output string, _ kube.Command) (string, error) {
			if output == diskScript {
				return "", errors.New("/vault/data is not on a disk of the node (device '0:52')")
			}
			t.Errorf("ran %q on a node whose disk cannot be limited", output)
			return "", nil
		})
		if _, err := (&SlowDisk{Env: nowhere, Pod: "vault-0", Folder: "/vault/data"}).Inject(t.Context()); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "is not on a disk") {
			t.Errorf("a volume in memory: %v, want ErrUnavailable with the reason", err)
		}
	})
}
