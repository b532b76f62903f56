package fault

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func TestMovedBy(t *testing.T) {
	for name, c := range map[string]struct {
		by, before, now time.Duration
		want            bool
		wantText        string
	}{
		"forward":                {time.Minute, -time.Second, 59 * time.Second, true, "moved by 1m0s"},
		"back":                   {-time.Minute, 0, -61 * time.Second, true, "moved back by 1m1s"},
		"not at all":             {time.Minute, 0, time.Second, false, "moved by 1s"},
		"the wrong way":          {time.Minute, 0, -time.Minute, false, "moved back by 1m0s"},
		"wrong from the start":   {time.Minute, time.Minute, time.Minute, false, "moved by 0s"},
		"only a part of the way": {time.Minute, 0, 50 * time.Second, false, "moved by 50s"},
	} {
		evidence, got := movedBy(c.by, c.before, c.now)
		if got != c.want || !strings.Contains(evidence, c.wantText) {
			t.Errorf("%s: witness %v (%s), want %v with %q", name, got, evidence, c.want, c.wantText)
		}
	}
}

func TestASmallSkewIsRefused(t *testing.T) {
	f := &ClockSkew{Env: &Env{}, Pod: "vault-0", By: -time.Second}
	if _, err := f.Inject(t.Context()); !errors.Is(err, ErrUnavailable) {
		t.Errorf("%v, want ErrUnavailable", err)
	}
	if _, err := f.offset(t.Context()); err == nil {
		t.Error("offset succeeded without a Clock")
	}
	f.Clock = func(context.Context) (time.Time, error) { return time.Now().Add(time.Hour), nil }
	if got, err := f.offset(t.Context()); err != nil || got < 59*time.Minute {
		t.Errorf("offset %s (%v), want an hour", got, err)
	}
}

func TestADaemonWithoutTheFakeClock(t *testing.T) {
	for content, want := range map[string]bool{
		"\x00fakeclock/fake_clock_gettime.o\x00": true,
		"\x00fakeclock/.embed.o\x00":             false,
	} {
		program := filepath.Join(t.TempDir(), "chaos-daemon")
		if err := os.WriteFile(program, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		err := exec.CommandContext(t.Context(), "sh", "-c", clockScript, "sh", program).Run()
		if (err == nil) != want {
			t.Errorf("a daemon that contains %q: %v, want it found: %v", content, err, want)
		}
	}
}

// The witness is the time that Vault itself reports.
func TestClockSkewIsWitnessedByVaultsReportedTime(t *testing.T) {
	synctest.Test(t, testClockSkewIsWitnessedByVaultsReportedTime)
}

func testClockSkewIsWitnessedByVaultsReportedTime(t *testing.T) {
	built := true
	env := aCluster(t, func(output string, _ kube.Command) (string, error) {
		if output == clockScript && !built {
			return "", errors.New("command terminated with exit code 1")
		}
		return "", nil
	})
	obeys := true // the TimeChaos takes effect
	f := &ClockSkew{Env: env, Pod: "vault-0", By: 15 * time.Second, Duration: time.Minute, Clock: func(ctx context.Context) (time.Time, error) {
		var list v1alpha1.TimeChaosList
		if err := env.Chaos.List(ctx, &list); err != nil {
			return time.Time{}, err
		}
		if obeys && len(list.Items) > 0 {
			return time.Now().Add(15 * time.Second), nil
		}
		return time.Now(), nil
	}}
	mustHit(t, f, env, "the clock of Vault in pod vault-0 has moved by 15s")
	obeys = false
	mustMiss(t, f, 3*pollEvery)
	built = false
	if _, err := f.Inject(t.Context()); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), fakeClock) {
		t.Errorf("a daemon without the fake clock: %v, want ErrUnavailable with the reason", err)
	}
}
