package rollout

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
)

func TestAStoredReviewerTokenRequiresAcceptance(t *testing.T) {
	g := NewWithT(t)
	mounts := []clients.Mount{
		{Path: "own/", Location: clients.Internal, ReviewerKnown: true},
		{Path: "tenant/", Location: clients.Elsewhere, ReviewerKnown: true, Reviewer: true},
		{Path: "stored/", Location: clients.Internal, ReviewerKnown: true, Reviewer: true},
	}
	until := func(day string) []report.Acceptance {
		return []report.Acceptance{{Check: "OPS-39", Cause: "stored-reviewer-token/auth/stored/", Until: day}}
	}
	g.Expect(refuseStoredReviewers(mounts[:2], nil)).To(Succeed())
	g.Expect(refuseStoredReviewers(mounts, nil)).To(MatchError(ContainSubstring("auth/stored/")))
	g.Expect(refuseStoredReviewers(mounts, until("2001-01-01"))).NotTo(Succeed())
	g.Expect(refuseStoredReviewers(mounts, until("2999-01-01"))).To(Succeed())
}
