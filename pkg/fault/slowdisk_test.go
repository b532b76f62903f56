package fault

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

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
		"at the limit":    {first, look(3*time.Second, 10, 130), true, "10.0 writes per second under a limit of 10"},
		"an older kernel": {first, look(3*time.Second, 10, 112), true, "4.0 writes per second"},
		"little to do":    {first, look(3*time.Second, 10, 103), false, "1.0 writes per second"},
		"not held back":   {first, look(3*time.Second, 10, 1000), false, "300.0 writes per second"},
		"another limit":   {first, look(3*time.Second, 20, 130), false, "under a limit of 20"},
		"looked at once":  {writes{}, first, false, "counted only once"},
	} {
		evidence, got := atTheLimit(c.first, c.now, 10)
		if got != c.want || !strings.Contains(evidence, c.wantText) {
			t.Errorf("%s: witness %v (%s), want %v with %q", name, got, evidence, c.want, c.wantText)
		}
	}
}

func TestLimitsOfACgroup(t *testing.T) {
	for version, c := range map[string]struct {
		limits, counters, counts string
		limited, freed           string
	}{
		"v1": {"blkio.throttle.write_iops_device", "blkio.throttle.io_serviced", "8:0 Read 4\n8:0 Write 21\nTotal 25\n", "8:0 7", "8:0 0"},
		"v2": {"io.max", "io.stat", "8:0 rbytes=1 wbytes=2 rios=4 wios=21 dbytes=0 dios=0\n", "8:0 wiops=7", "8:0 wiops=max"},
	} {
		t.Run(version, func(t *testing.T) {
			g, pod := NewWithT(t), newCgroups(t)
			files := map[string]string{c.limits: "", c.counters: c.counts, "cgroup.procs": pod.pid + "\n"}
			first, sidecar := pod.add("original", c.limits, files), pod.add("sidecar", c.limits, files)
			g.Expect(pod.run(unthrottleScript)).To(BeEmpty(), "a container without limits")

			keeper := pod.keep(kindThrottledDisk, throttleScript, "8:0", "7")
			g.Eventually(first, "1m").Should(Equal(c.limited))
			g.Expect(pod.run(countScript, "8:0")).To(Equal("7\n21"))
			restarted := pod.add("restarted", c.limits, files)
			g.Eventually(restarted, "1m").Should(Equal(c.limited))
			g.Expect(sidecar()).To(BeEmpty())

			for _, ours := range [][]string{{"8:0", "10", "sidecar"}, {"8:16", "7", "sidecar"}} {
				g.Expect(pod.run(unthrottleScript, ours...)).NotTo(ContainSubstring("device"), "an operator's limit")
			}
			g.Expect(keeper.Wait()).To(MatchError(ContainSubstring("terminated")))
			g.Expect(pod.run(unthrottleScript, "8:0", "7")).To(Equal("device 8:0"), "the journal of an earlier release")
			g.Expect(first()).To(Equal(c.freed))
			g.Expect(pod.run(unthrottleScript, "8:0", "7", "sidecar")).To(Equal("device 8:0"))
			g.Expect(restarted()).To(Equal(c.freed))
		})
	}
}

// A throttled disk serves writes at the limit, and an unthrottled one at Vault's own rate.
func TestSlowDiskIsWitnessedByTheWriteRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, limit, rate, limited := time.Now(), 10, 10.0, false
		env := aCluster(t, func(output string, _ kube.Command) (string, error) {
			switch output {
			case diskScript:
				return "8:0\n", nil
			case detachScript:
				limited = true
			case countScript:
				return fmt.Sprintf("%d\n%.0f\n", limit, rate*time.Since(began).Seconds()), nil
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
		stalled := *f
		stalled.Writes, limit, rate = 1, 1, 1
		mustHit(t, &stalled, env, "1.0 writes per second under a limit of 1")
		if stalled.Kind() != "stalled-disk" {
			t.Errorf("one write per second has the kind %s", stalled.Kind())
		}
		limit, rate = 10, 300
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

func TestALimitThatTheKernelRejects(t *testing.T) {
	// lowest is the lowest limit that the node's kernel accepts.
	inject := func(t *testing.T, lowest int) (Injected, error) {
		env := aCluster(t, func(script string, c kube.Command) (string, error) {
			if script == diskScript {
				return "8:0 io.max\n", nil
			}
			if script == throttleScript+setLimit && c.Args[7] < strconv.Itoa(lowest) {
				return "", errors.New("echo: I/O error")
			}
			return "", nil
		})
		return (&SlowDisk{Env: env, Pod: "vault-0", Folder: "/vault/data", Writes: 1, Duration: time.Minute}).Inject(t.Context())
	}
	g := NewWithT(t)
	stalled, err := inject(t, 2)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(stalled.(*diskSlowed).Args).To(ContainElement("2"), "the journal has the limit to undo")

	_, err = inject(t, 3)
	g.Expect(err).To(MatchError(ErrUnavailable))
	g.Expect(err).To(MatchError(ContainSubstring("I/O error")))
}
