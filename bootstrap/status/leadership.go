package status

import (
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
)

// Leadership reports what the sidecar did about a degraded active Vault.
type Leadership struct {
	// Degraded is set while such a Vault stays active, and explains what prevents a move.
	Degraded string `json:"degraded,omitempty"`
	// ServedAt is when this pod was last a healthy leader.
	ServedAt time.Time `json:"servedAt,omitzero"`
	// MovedAt and Why describe the last move of leadership away from this pod.
	MovedAt time.Time `json:"movedAt,omitzero"`
	Why     string    `json:"why,omitempty"`
	// Moves counts the moves of all pods, up to that one, which closely followed each other.
	Moves int `json:"moves,omitempty"`
	// VotersOK means that Raft's voters were exactly the three pods at VotersAt.
	VotersOK bool      `json:"votersOK,omitempty"`
	VotersAt time.Time `json:"votersAt,omitzero"`
}

// Leadership returns the current report.
func (b *Board) Leadership() Leadership { return b.get().Leadership }

// ServingFor returns for how long Vault has been unsealed and had a role, or 0.
func (b *Board) ServingFor() time.Duration {
	s := b.get()
	if s.State != string(machine.Serving) {
		return 0
	}
	return b.now().Sub(s.Since)
}

// UpdateLeadership changes the report, and counts a new move.
func (b *Board) UpdateLeadership(change func(*Leadership)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	before := b.leader.MovedAt
	change(&b.leader)
	if !b.leader.MovedAt.Equal(before) {
		b.count(leaderMoves, "", 1)
	}
}
