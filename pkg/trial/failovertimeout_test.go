package trial

import (
	"testing"
	"time"
)

func TestFailoverTimeoutFollowsTheBudget(t *testing.T) {
	const election = 25 * time.Second
	if got := failoverTimeout(election, 8*time.Second); got != election {
		t.Errorf("with the default budget: %s, want %s", got, election)
	}
	if got := failoverTimeout(election, time.Minute); got <= time.Minute {
		t.Errorf("the wait of %s ends within the budget of a minute", got)
	}
}
