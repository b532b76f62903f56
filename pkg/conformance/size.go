package conformance

import (
	"cmp"
	"context"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// sizeTimeout limits how long counting delays the checks. What is not counted by then is unknown.
const sizeTimeout = 30 * time.Second

var sizeReader func(context.Context, *Case) report.Size

// RegisterSizeReader sets the function that reads Vault's size before the first check. Not intended for use outside
// vaultproof.
func RegisterSizeReader(read func(context.Context, *Case) report.Size) bool {
	sizeReader = read
	return true
}

// readSize adds Vault's size to the report. It never fails the run.
func (s *session) readSize(ctx context.Context) {
	s.about.Size = &report.Size{}
	ctx, cancel := context.WithTimeout(ctx, sizeTimeout)
	defer cancel()
	states, _ := s.target.State(ctx) // after an error, no pod is active
	if _, err := target.OnlyActive(states); err != nil || sizeReader == nil {
		return
	}
	*s.about.Size = sizeReader(ctx, s.newCase(Check{}, nil))
	if s.about.Size.Synthetic != "" {
		s.conditions = append(s.conditions, s.about.Size.Synthetic)
	}
}

// Size returns Vault's size at the start of the run, as far as it is known. The caller must not modify it.
func (r *Case) Size() report.Size { return *cmp.Or(r.session.about.Size, &report.Size{}) }
