package rehearsal

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func TestLeadershipRotates(t *testing.T) {
	for name, c := range map[string]struct {
		next  []string // the active pod after each step-down
		led   []string
		moves int
		err   string
	}{
		"round":            {[]string{"b", "c"}, []string{"a", "b", "c"}, 2, ""},
		"back and forth":   {[]string{"b", "a"}, []string{"a", "b"}, 2, ""},
		"one reelection":   {[]string{"a", "b"}, []string{"a", "b"}, 2, ""},
		"no takeover":      {[]string{"a", "a"}, []string{"a"}, 2, "no other pod took over"},
		"no pod is active": {[]string{"b", ""}, []string{"a", "b"}, 2, "no pod is active"},
	} {
		moves := 0
		led, err := round("a", 3, func(string) (string, error) {
			next := c.next[moves]
			if moves++; next == "" {
				return "", errors.New("no pod is active")
			}
			return next, nil
		})
		if err == nil {
			err = mismatch(t, led, includeSuccessor(moves))
		}
		if !slices.Equal(led, c.led) || moves != c.moves || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: %v after %d moves (%v), want %v after %d", name, led, moves, err, c.led, c.moves)
		}
	}
}

func TestNoStepDownDuringAnUpgrade(t *testing.T) {
	states := vault(3)
	if err := mismatch(t, states, runOneVersion(&conformance.Case{})); err != nil {
		t.Error(err)
	}
	states[2].Version = "2.0.4"
	if err := mismatch(t, states, runOneVersion(&conformance.Case{})); err == nil || !strings.Contains(err.Error(), "vault-2 runs 2.0.4") {
		t.Errorf("two versions: %v", err)
	}
}
