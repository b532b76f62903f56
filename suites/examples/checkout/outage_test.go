package main_test

import (
	"context"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

func TestLongOutage(t *testing.T) {
	t.Parallel()
	s := newShop(t, "outage")
	result := s.vault.Run(t, vaulttest.Scenario{
		Fault: vaulttest.SealAll,
		Hold:  30 * time.Second,
		// This pod starts while Vault is sealed, and must become ready afterward.
		During: func(context.Context) { s.deploy(t, "late", "") },
	}, vaulttest.Get(s.deploy(t, "early", "")+"/pay"))
	NewWithT(t).Expect(result).To(vaulttest.ResumeWithin(10 * time.Second))
}

func TestFrozenVault(t *testing.T) {
	t.Parallel()
	s := newShop(t, "frozen")
	freeze := func(now faulttest.State) (fault.Fault, error) {
		return &fault.ProcessStop{Env: now.Faults, Pod: now.Active.Pod.Name, Duration: time.Minute}, nil
	}
	result := s.vault.Inject(t, freeze, vaulttest.Get(s.deploy(t, "checkout", "")+"/pay"))
	NewWithT(t).Expect(result).To(vaulttest.ResumeWithin(10 * time.Second))
}
