package inject

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/fault"
)

func TestHoldEndsBeforeAFaultExpiresUnrenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Sequence{Fault: &fault.ZoneLoss{Duration: 3 * time.Minute}, HeldFor: time.Hour, At: time.Now(), busy: new(sync.Mutex)}
		held, stop := s.keepRenewed(context.Background())
		<-held.Done()
		g := NewWithT(t)
		g.Expect(time.Since(s.At)).To(Equal(2 * time.Minute))
		g.Expect(stop()).To(MatchError(ContainSubstring("cannot renew zone-loss")))
	})
}
