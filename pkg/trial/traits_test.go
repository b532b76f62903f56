package trial

import (
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestActiveLabel(t *testing.T) {
	for want, traits := range map[string]target.Traits{
		"vault-active":   {}, // nothing is known
		"openbao-active": {Product: target.ProductOpenBao, ActiveLabel: "openbao-active", ActiveRoute: true},
		"":               {Product: target.ProductVault, ActiveLabel: "vault-active"}, // no Service selects on it
	} {
		if got := ActiveLabel(traits); got != want || LeadsToActive(traits) != (want != "") {
			t.Errorf("%+v: the label is %q, want %q", traits, got, want)
		}
	}
}

// The error for a slow recovery must name the setting that causes it, and any cause that no setting fixes.
func TestASlowRecoveryIsExplained(t *testing.T) {
	ours := target.Traits{Product: target.ProductVault, PerformanceMultiplier: 1, ActiveRoute: true, Fence: true}
	chart := target.Traits{Product: target.ProductVault, PerformanceMultiplier: 5, ActiveRoute: true}
	consul := target.Traits{Product: target.ProductVault, Storage: "consul", HAStorage: "consul"}
	slow := func(traits target.Traits, routed float64) []Result {
		res := outage(12 * time.Second)
		res.Vault, res.Phases = traits, report.Phases{Elected: new(9000.0), Routed: new(routed)}
		return []Result{res}
	}
	never := slow(chart, 0)
	never[0].Phases.Routed = nil
	const setting, weakness = "performance_multiplier is 5", "a limitation of Vault itself"
	for name, c := range map[string]struct {
		results []Result
		want    []string
		not     []string
	}{
		"ours":                       {slow(ours, 9300), nil, []string{setting, weakness}},
		"the chart's":                {slow(chart, 9300), []string{setting}, []string{weakness}},
		"the chart's, with no label": {slow(chart, 30000), []string{setting, weakness}, nil},
		"never routed":               {never, []string{"never switched"}, []string{"switched late"}},
		"on Consul":                  {slow(consul, 9300), []string{"stored in consul, where a dead pod's lock lasts up to 50s"}, []string{setting, weakness}},
		"unknown traits":             {slow(target.Traits{}, 30000), nil, []string{"performance_multiplier", weakness}},
	} {
		inTime := InTime(&conformance.Case{}, c.results[0], time.Second, func(time.Duration) error { return errors.New("too late") })
		for _, err := range []error{HeldToBudget(&conformance.Case{}, c.results, 7*time.Second), inTime} {
			if !conformance.IsFailure(err) {
				t.Errorf("%s: %v, want it to fail all the same", name, err)
				continue
			}
			for _, want := range c.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("%s: %v, want %q", name, err, want)
				}
			}
			for _, not := range c.not {
				if strings.Contains(err.Error(), not) {
					t.Errorf("%s: %v, which has %q", name, err, not)
				}
			}
		}
	}
}

func TestElectionTime(t *testing.T) {
	for multiplier, want := range map[int]time.Duration{0: 25 * time.Second, 1: 25 * time.Second, 5: 41 * time.Second, 10: 61 * time.Second} {
		if got := ElectionTime(target.Traits{PerformanceMultiplier: multiplier}, 25*time.Second); got != want {
			t.Errorf("with multiplier %d: got %s, want %s", multiplier, got, want)
		}
	}
	if got := ElectionTime(target.Traits{HAStorage: "postgresql"}, 25*time.Second); got != 45*time.Second {
		t.Errorf("with a lock of 20 s: got %s, want 45s", got)
	}
}

// A fault that assumes raft is skipped with other storage, and not injected if the storage is unknown.
func TestInRaft(t *testing.T) {
	r := &conformance.Case{}
	if err := inRaft(r, "raft", nil); err != nil {
		t.Error(err)
	}
	if err := inRaft(r, "consul", nil); err == nil || conformance.IsFailure(err) || !strings.Contains(err.Error(), "storage is consul") {
		t.Errorf("on Consul: %v, want it skipped", err)
	}
	if err := inRaft(r, "", errors.New("no pod answers")); err == nil || conformance.IsFailure(err) || !strings.Contains(err.Error(), "no fault was injected") {
		t.Errorf("on unknown storage: %v, want inconclusive", err)
	}
}

// With one or two zones, only the active pod is partitioned.
func TestCutOff(t *testing.T) {
	state := func(name, zone string) target.PodState {
		return target.PodState{Zone: zone, Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}}}
	}
	for name, c := range map[string]struct {
		states []target.PodState
		want   string // the reported target, or "" if the check is skipped
	}{
		"three zones":            {[]target.PodState{state("vault-0", "a"), state("vault-1", "b"), state("vault-2", "c")}, "a (vault-0)"},
		"two, with the most":     {[]target.PodState{state("vault-0", "a"), state("vault-1", "a"), state("vault-2", "b")}, "vault-0"},
		"one zone":               {[]target.PodState{state("vault-0", "a"), state("vault-1", "a"), state("vault-2", "a")}, "vault-0"},
		"no zones":               {[]target.PodState{state("vault-0", ""), state("vault-1", ""), state("vault-2", "")}, "vault-0"},
		"no majority without it": {[]target.PodState{state("vault-0", "a"), state("vault-1", "b")}, ""},
		"a single pod":           {[]target.PodState{state("vault-0", "a")}, ""},
	} {
		cut, err := CutOff(&conformance.Case{}, c.states, c.states[0], time.Minute)
		if c.want == "" {
			if err == nil || conformance.IsFailure(err) || cut != nil {
				t.Errorf("%s: %v is cut off (%v), want it skipped", name, cut, err)
			}
			continue
		}
		if err != nil || cut.Target() != c.want || len(cut.Inside)+len(cut.Outside) != len(c.states) {
			t.Errorf("%s: %v is cut off (%v), want %s", name, cut, err, c.want)
		}
	}
}
