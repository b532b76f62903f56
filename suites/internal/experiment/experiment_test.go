package experiment

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

var cordon = fault.Ref{Kind: fault.KindCordon, Name: "node-a"}

func open(t *testing.T, artifacts, id string) *Experiment {
	e := &Experiment{}
	NewWithT(t).Expect(e.Open(artifacts, id)).To(Succeed())
	return e
}

func claimed(t *testing.T) (*Experiment, *cluster, *target.Target) {
	c, vault := newCluster(t)
	e := open(t, t.TempDir(), "run")
	NewWithT(t).Expect(e.Claim(t.Context(), vault, ClaimOptions{KeyStore: c})).To(BeEmpty())
	return e, c, vault
}

func openEntries(e *Experiment) ([]fault.Entry, error) {
	return fault.OpenIn(filepath.Join(e.Dir(), fault.JournalFile))
}

func TestAnInterruptedExperimentUndoesItsFaultsBeforeItCleansUpAndUnlocks(t *testing.T) {
	g := NewWithT(t)
	e, c, _ := claimed(t)
	g.Expect(e.Journal.Begin(cordon)).To(Succeed())
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	e.End(interrupted, c.fail, func() {
		g.Expect(openEntries(e)).To(BeEmpty())
		c.cleanUp()
	})
	g.Expect(c.failures).To(BeEmpty())
	g.Expect(c.done()).To(HaveExactElements("lock", "heal the key store", "clean up", "unlock"))
}

func TestAFaultThatCannotBeUndoneIsReportedAndTheVaultUnlocked(t *testing.T) {
	g := NewWithT(t)
	e, c, _ := claimed(t)
	g.Expect(e.Journal.Begin(fault.Ref{Kind: fault.KindNode, Name: "node-a"})).To(Succeed()) // without ClaimOptions.Power
	e.End(t.Context(), c.fail, c.cleanUp)
	g.Expect(c.failures).To(HaveExactElements(MatchError(ContainSubstring("node-a"))))
	g.Expect(c.done()[2:]).To(HaveExactElements("report an error", "clean up", "unlock"))
	g.Expect(openEntries(e)).To(HaveLen(1))
}

func TestAPanicInTheCleanupUnlocksTheVault(t *testing.T) {
	g := NewWithT(t)
	e, c, _ := claimed(t)
	g.Expect(func() { e.End(t.Context(), c.fail, func() { panic("no") }) }).To(Panic())
	g.Expect(c.done()).To(ContainElement("unlock"))
}

func TestALostClaimIsReported(t *testing.T) {
	g := NewWithT(t)
	e, c, _ := claimed(t)
	c.change(func() { c.lease = nil })
	e.End(t.Context(), c.fail, c.cleanUp)
	g.Expect(c.failures).To(HaveExactElements(MatchError(ContainSubstring("did not renew its Lease"))))
	g.Expect(c.done()).To(ContainElement("clean up"))
}

func TestALostClaimStopsTheFaultsAndEndsTheRecord(t *testing.T) {
	t.Parallel() // it waits for a renewal
	g := NewWithT(t)
	e, c, vault := claimed(t)
	log, stops := timeline.New(nil), make(chan *inject.Stop, 1)
	e.StartGuard(t.Context(), vault, GuardOptions{Log: log, OnStop: func(stop *inject.Stop) { stops <- stop }})
	defer e.End(t.Context(), c.fail, c.cleanUp)
	c.change(func() { c.lease = nil })
	g.Eventually(stops, time.Minute).Should(Receive(HaveField("Condition", inject.LeaseLost)))
	g.Expect(log.Events()).To(ContainElement(And(HaveField("Kind", timeline.End), HaveField("Value", "stopped early"))))
}

// The key store's faults may be those of the run that has the lock.
func TestWithoutTheLockNothingIsHealedOrUnlocked(t *testing.T) {
	g := NewWithT(t)
	c, vault := newCluster(t)
	c.change(func() { c.forbids = true })
	e := open(t, t.TempDir(), "run")
	g.Expect(e.Claim(t.Context(), vault, ClaimOptions{KeyStore: c})).Error().To(MatchError(ContainSubstring("claiming the Vault")))
	e.End(t.Context(), c.fail, c.cleanUp)
	g.Expect(c.done()).To(HaveExactElements("clean up"))
	g.Expect(e.RemoveJournal()).To(Succeed())
}

func TestClaimUndoesTheFaultsOfAKilledRun(t *testing.T) {
	g := NewWithT(t)
	c, vault := newCluster(t)
	artifacts := t.TempDir()
	killed, e := open(t, artifacts, "killed"), open(t, artifacts, "next")
	g.Expect(errors.Join(killed.Journal.Begin(cordon), killed.Journal.Close())).To(Succeed())
	defer e.End(t.Context(), c.fail, c.cleanUp)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second) // this Vault never becomes healthy
	defer cancel()
	g.Expect(e.Claim(ctx, vault, ClaimOptions{AwaitHealthy: true})).To(BeEmpty())
	g.Expect(openEntries(killed)).To(BeEmpty())
	g.Expect(ctx.Err()).To(HaveOccurred(), "it must wait for Vault")
}

func TestTheJournalStaysUntilAllIsUndone(t *testing.T) {
	g, dir, c := NewWithT(t), t.TempDir(), &cluster{}
	artifacts := filepath.Join(dir, "artifacts")
	e := open(t, artifacts, "test-1")
	g.Expect(e.Journal.Begin(cordon)).To(Succeed())
	e.End(t.Context(), c.fail, c.cleanUp)
	g.Expect(e.RemoveJournal()).To(MatchError(
		"Cordon node-a was not undone: run `vaultproof recover --context CONTEXT --artifacts " + artifacts + "`"))
	g.Expect(openEntries(e)).To(HaveLen(1))

	var err error
	e.Journal, err = fault.OpenJournal(filepath.Join(e.Dir(), fault.JournalFile), "test-1")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(e.Journal.Done(cordon)).To(Succeed())
	e.End(t.Context(), c.fail, c.cleanUp)
	g.Expect(c.failures).To(BeEmpty())
	g.Expect(e.RemoveJournal()).To(Succeed())
	g.Expect(os.ReadDir(dir)).To(BeEmpty())
}

func TestIDsAreUnique(t *testing.T) {
	now := time.Now()
	ids := []string{NewID(now), NewID(now), NewID(now)}
	NewWithT(t).Expect(len(slices.Compact(ids))).To(BeNumerically(">", 1))
}
