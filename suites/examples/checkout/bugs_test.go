package main_test

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

// TestBugs takes each bug through the fault that reveals it, next to the correct application.
func TestBugs(t *testing.T) {
	s, resume := newShop(t, "bugs"), vaulttest.ResumeWithin(10*time.Second)
	correct := s.deploy(t, "correct", "")
	pay, price := vaulttest.Get(correct+"/pay"), vaulttest.Get(correct+"/price")

	for _, c := range []struct {
		bug   string
		fault vaulttest.Fault
	}{{"renewal", vaulttest.KillActive}, {"login", s.RevokeTokens}} {
		t.Run(c.bug, func(t *testing.T) {
			g, buggy := NewWithT(t), vaulttest.Get(s.deploy(t, c.bug, c.bug)+"/pay")
			results := s.vault.RunAll(t, vaulttest.Scenario{Fault: c.fault}, vaulttest.Apps{"correct": pay, c.bug: buggy})
			g.Expect(results["correct"]).To(resume)
			g.Expect(results[c.bug]).NotTo(resume)
			g.Expect(results[c.bug].Errors).To(HaveKey(ContainSubstring("permission denied")))
		})
	}

	t.Run("cache and connection", func(t *testing.T) {
		g := NewWithT(t)
		results := s.vault.RunAll(t, vaulttest.Scenario{Fault: vaulttest.Unreachable, Hold: time.Minute}, vaulttest.Apps{
			"correct price": price, "cache": vaulttest.Get(s.deploy(t, "cache", "cache") + "/price"),
			"correct pay": pay, "connection": vaulttest.Get(s.deploy(t, "connection", "connection") + "/pay"),
		})
		g.Expect(results["correct price"]).To(vaulttest.RecoverWithin(5 * time.Second))
		g.Expect(results["correct pay"]).To(resume)
		g.Expect(results["cache"]).NotTo(vaulttest.RecoverWithin(5 * time.Second))
		g.Expect(results["cache"].Errors).To(HaveKey(ContainSubstring("has expired")))
		g.Expect(results["connection"]).NotTo(resume)
	})
}
