package vaulttest

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestKeyStoreOutageIsRefusedWhereItCannotHaveAWitness(t *testing.T) {
	_, err := KeyStoreOutage(faulttest.State{Vault: &target.Target{}})
	NewWithT(t).Expect(err).To(And(MatchError(fault.ErrUnavailable), MatchError(ContainSubstring("on kind"))))
	inBubble(t, func(t *testing.T, g Gomega) {
		alone := Scenario{Fault: choosing(keyStoreOutage{})}
		_, err := (&simulated{}).runAll(t.Context(), alone, Apps{"": succeed})
		g.Expect(err).To(MatchError(ContainSubstring("use Overlap")))
	})
}
