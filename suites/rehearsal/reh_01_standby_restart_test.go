package rehearsal

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// vault returns the states of a Vault with n pods, the first of which is active.
func vault(n int) (states []target.PodState) {
	for i := range n {
		pod := corev1.Pod{Name: fmt.Sprintf("vault-%d", i)}
		states = append(states, target.PodState{Pod: pod, IsSelf: i == 0, Initialized: true, Version: "1.21.1"})
	}
	return states
}

// After one pod fails to recover, restarting another would lose quorum.
func TestRestartsStopAtTheFirstFailure(t *testing.T) {
	crash := errors.New("standby vault-3 is not back")
	var restarted []string
	back, err := inTurn(standbysOf(vault(5)), func(s target.PodState) (bool, error) {
		restarted = append(restarted, s.Pod.Name)
		if s.Pod.Name == "vault-3" {
			return true, crash
		}
		return true, nil
	})
	if back != 1 || !errors.Is(err, crash) || !strings.Contains(err.Error(), "1 of 4 standbys recovered before this one") {
		t.Errorf("%d came back: %v", back, err)
	}
	if want := []string{"vault-4", "vault-3"}; !slices.Equal(restarted, want) {
		t.Errorf("restarted were %v, want %v", restarted, want)
	}
	became := func(s target.PodState) (bool, error) { return s.Pod.Name != "vault-1", nil } // vault-1 has become active
	if back, err := inTurn(standbysOf(vault(3)), became); back != 1 || err != nil {
		t.Errorf("%d came back (%v), want the one that was restarted", back, err)
	}
	if recovered, err := inTurn(standbysOf(vault(2)), became); recovered != 0 || err != nil {
		t.Errorf("%d recovered (%v), want none", recovered, err)
	}
}

func TestRehearsalWithoutARestartIsInconclusive(t *testing.T) {
	r := new(conformance.Case)
	if err := mismatch(t, 0, includeAStandby(r)); err == nil || conformance.IsFailure(err) || !strings.Contains(err.Error(), "no standby was restarted") {
		t.Errorf("without a restart: got %v, want an inconclusive result", err)
	}
	if err := mismatch(t, 1, includeAStandby(r)); err != nil {
		t.Errorf("with one restart: got %v, want a pass", err)
	}
}

func TestNoRestartThatWouldLoseQuorum(t *testing.T) {
	of := func(form string, voters, others int) (servers []target.RaftServer) {
		for i := range voters + others {
			servers = append(servers, target.RaftServer{ID: fmt.Sprintf(form, i), Voter: i < voters})
		}
		return servers
	}
	for name, c := range map[string]struct {
		servers []target.RaftServer
		pods    int
		spare   bool
	}{
		"three":                {of("vault-%d", 3, 0), 3, true},
		"five":                 {of("vault-%d", 5, 0), 5, true},
		"with non-voters":      {of("vault-%d", 3, 3), 6, true},
		"by other names":       {of("node-%d", 3, 0), 3, true},
		"two":                  {of("vault-%d", 2, 0), 2, false},
		"scaled down to three": {of("vault-%d", 5, 0), 3, false}, // two are dead: the next loss is an outage
		"the same, renamed":    {of("node-%d", 5, 0), 3, false},
	} {
		var pods []string
		for _, s := range vault(c.pods) {
			pods = append(pods, s.Pod.Name)
		}
		err := majorityWithout(c.servers, pods)
		if (err == nil) != c.spare || err != nil && !strings.Contains(err.Error(), "no pod was restarted") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
