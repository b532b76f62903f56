package quorum

import (
	"errors"
	"slices"
	"testing"
)

var both = []string{"vault-2", "vault-1"}

func facts(first, second Volume) Facts {
	return Facts{Peers: []Peer{{Pod: "vault-1", Volume: first}, {Pod: "vault-2", Volume: second}}}
}

func TestOnlyTwoProvenVolumesPermitARecovery(t *testing.T) {
	all := []Volume{Unknown, InUse, Replaced, Deleted}
	for _, first := range all {
		for _, second := range all {
			var want error
			switch pair := []Volume{first, second}; {
			case slices.Contains(pair, InUse):
				want = ErrNotLost
			case slices.Contains(pair, Unknown):
				want = ErrUnproven
			}
			got := Decide(facts(first, second), both)
			if !errors.Is(got, want) {
				t.Errorf("volumes %d and %d: got %v, want %v", first, second, got, want)
			}
		}
	}
}

func TestRefusalsDespiteEmptyPeers(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*Facts)
		consent []string
		want    error
	}{
		"active":                {func(f *Facts) { f.Active = true }, both, ErrNotLost},
		"sealed":                {func(f *Facts) { f.Unfit = errors.New("sealed") }, both, ErrSurvivor},
		"just unsealed":         {func(f *Facts) { f.Electing = true }, both, errElecting},
		"recovering":            {func(f *Facts) { f.Recovering = true }, both, errRecovering},
		"recovering and sealed": {func(f *Facts) { *f = Facts{Recovering: true, Unfit: errors.New("sealed")} }, both, errRecovering},
		"recovered":             {func(f *Facts) { f.Recovering, f.Active = true, true }, both, ErrNotLost},
		"recovered, a standby":  {func(f *Facts) { f.Recovering, f.Peers[0].Volume = true, InUse }, both, ErrNotLost},
		"no peers":              {func(f *Facts) { f.Peers = nil }, nil, ErrUnproven},
		"one pod twice":         {func(f *Facts) { f.Peers[0].Node, f.Peers[1].Node = "vault-2", "vault-2" }, both, ErrUnproven},
		"no consent":            {func(*Facts) {}, nil, ErrNoConsent},
		"partial consent":       {func(*Facts) {}, []string{"vault-1"}, ErrNoConsent},
		"repeated consent":      {func(*Facts) {}, []string{"vault-1", "vault-1"}, ErrNoConsent},
		"names this pod":        {func(*Facts) {}, []string{"vault-0", "vault-1", "vault-2"}, ErrNoConsent},
	} {
		f := facts(Replaced, Replaced)
		c.change(&f)
		got := Decide(f, c.consent)
		if !errors.Is(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
