package restart

import (
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// Gates returns the built-in gates that can block the fault of a library test. Package ops registers the same bodies,
// with the checks' descriptions, except that of OPS-19, which is only a part of that check.
func Gates() []conformance.Entry {
	return []conformance.Entry{
		conformance.Assertions(ConfigLoads).Gate("OPS-18", conformance.GateAlways, 0),
		conformance.Assertions(unsealerWorks).Gate("OPS-19", conformance.GateUnsealer, 0),
		conformance.Assertions(FilesExist).Gate("OPS-23", conformance.GateAlways, 0),
		conformance.Assertions(PodIsAdmitted).Gate("OPS-25", conformance.GateAlways, 0),
		conformance.Assertions(StandbysCanLead).Gate("OPS-27", conformance.GateFaults, conformance.NeedStandby),
		conformance.Assertions(LoginsSurvive).Gate(clients.ReviewerCheck, conformance.GateUnlessAccepted, 0),
	}
}

// unsealerWorks fails only for a proven defect. Unlike OPS-19, it accepts a Vault without an unsealer, because a test may
// unseal the pods itself.
func unsealerWorks(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	g.Expect(nextstart.UnsealerDefects(ctx, r.Target, r.Traits, r.Log)).To(HaveNoDefects(r))
	return nil
}

// FilesExist implements OPS-23.
func FilesExist(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	defects := Inspect(ctx, r, func(next Next) nextstart.Report {
		return next.CheckFiles(ctx, next.Cluster, next.Live, next.plugins(ctx, r), time.Now())
	})
	g.Expect(defects).To(HaveNoDefects(r))
	return nil
}

// PodIsAdmitted implements OPS-25.
func PodIsAdmitted(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	var found nextstart.Report
	defects := InspectPart(ctx, r, func(next Next) nextstart.Report {
		found = next.CheckAdmission(next.Cluster, next.Live)
		return found
	})
	g.Expect(defects).To(HaveNoDefects(r))
	return UnlessSkipped(r, found, nextstart.Admission)
}

// StandbysCanLead implements OPS-27.
func StandbysCanLead(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	var found nextstart.Report
	defects := Inspect(ctx, r, func(next Next) nextstart.Report {
		found = next.CheckTakeover(ctx, next.Live, next.plugins(ctx, r), next.read, time.Now())
		return found
	})
	g.Expect(defects).To(HaveNoDefects(r))
	switch {
	case len(found.Confirmed) == 0:
		return r.NotApplicable("no standby is unsealed and eligible to become active")
	case len(found.Confirmed) < r.Target.Replicas-1:
		r.PassesAs("nothing keeps %s from becoming active", english.List(found.Confirmed))
	}
	return nil
}

// LoginsSurvive implements OPS-39.
func LoginsSurvive(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	walk.RootNamespaceOnly(ctx, r, "Kubernetes auth mounts")
	mounts, err := clients.ReadMounts(ctx, r)
	if err != nil {
		r.Unchecked("the Kubernetes auth mounts", err)
		return nil
	}
	if len(mounts.All) == 0 {
		return r.NotApplicable("no Kubernetes auth mount is configured")
	}
	r.Cover(mounts.Coverage)
	r.Unchecked("the Kubernetes auth mounts", mounts.Unseen())
	var result assess.Result
	for _, m := range mounts.All {
		if risk := m.ReviewerRisk(); risk != "" {
			result.Fail(clients.StoredReviewer.Of("auth/"+m.Path), "%s", risk)
		}
	}
	g.Expect(result.Defects).To(HaveNoDefects(r))
	return nil
}
