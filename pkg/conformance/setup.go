package conformance

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/provision"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// find discovers the target and verifies the RBAC permissions that a run needs. With readOnly it creates nothing.
func (s *session) find(ctx context.Context, readOnly bool) error {
	config, err := s.opts.restConfig()
	s.about = s.opts.requestedTarget(config)
	if err != nil {
		return err
	}
	s.audit, err = s.isAudit()
	if err != nil {
		return err
	}
	s.target, err = target.Find(ctx, config, target.Options{
		Namespace: s.opts.Namespace, ClusterName: s.opts.ClusterName, CustodyEndpoint: s.opts.CustodyEndpoint,
		Outside: s.opts.Outside, File: s.opts.TargetFile, TokenFile: s.opts.TokenFile,
		TokenFromEnv: s.opts.TokenFromEnv, Login: s.opts.Login, ReadOnly: readOnly,
		RefuseWrites: s.audit, Cluster: target.ClusterSelection{Kubeconfig: s.opts.Kubeconfig, Context: s.opts.contextName()},
	})
	if err != nil {
		return err
	}
	s.about.Cluster, s.about.Namespace = s.target.ClusterName, s.target.Namespace
	if s.audit {
		return s.target.MustAllow(ctx, s.target.ReadPermissions())
	}
	needed := slices.Concat(s.target.ReadPermissions(), s.target.ChangePermissions())
	if s.opts.Load > 0 {
		needed = append(needed, target.Permission{
			Verb: "create", Group: "batch", Resource: "jobs", Namespace: cmp.Or(s.target.HelperNamespace(), probe.DefaultNamespace),
		})
	}
	return s.target.MustAllow(ctx, needed)
}

// setUp discovers the target and reverts the faults of earlier runs. An error means that nothing can be tested.
func (s *session) setUp(ctx context.Context) error {
	defer heartbeat(s.opts.Out, "inspecting Vault and preparing the checks")()
	if err := s.find(ctx, false); err != nil {
		return err
	}
	if s.target.ReadsOnly() {
		return s.setUpAudit(ctx)
	}
	config := s.target.Config
	if err := s.journal.SetTarget(ctx, s.target); err != nil {
		return err
	}
	s.means.Power = s.opts.Power
	s.means.Vault = s.target
	s.means.Versions, _ = s.target.Custody.(fault.Versions)
	recovered, err := fault.Recover(ctx, config, s.opts.Artifacts, s.means)
	if err != nil {
		return fmt.Errorf("reverting the faults of an earlier run: %w", err)
	}
	s.remarkKept(recovered.Kept)
	s.faults, err = fault.NewEnv(config, s.target.Namespace, s.target.Container, s.runID, s.journal)
	if err != nil {
		return err
	}
	s.claim, err = s.faults.Claim(ctx)
	if err != nil {
		return err
	}
	if s.opts.CustodySwitch != nil {
		if err := s.opts.CustodySwitch.Heal(ctx); err != nil {
			return fmt.Errorf("reverting the key store faults of an earlier run: %w", err)
		}
	}
	waitForRecovery(ctx, recovered, s.target)
	err = s.target.LogIn(ctx) // a fault of an earlier run may have prevented the login
	if err != nil {
		return err
	}
	s.readSecrets(ctx)
	s.recordMetrics(ctx)
	if err := s.inspectTarget(ctx); err != nil {
		return err
	}
	err = s.startGuard(ctx)
	if err != nil {
		return err
	}
	if note := s.refusalNote(ctx, s.plan()); note != "" {
		slog.Warn(note)
	}
	if !s.testVault { // an unattended run may not have printed its plan
		for _, warning := range s.recoveryWarnings(ctx, s.plan()) {
			slog.Warn(warning)
		}
	}
	if err := s.checkToken(ctx); err != nil {
		return err
	}
	s.warnOfBlockedProber(ctx)
	s.readSize(ctx)
	if err := s.prepareProber(ctx); err != nil {
		return err
	}
	if err := s.allowForRouting(ctx); err != nil {
		return err
	}
	s.target.TrustTemplates()
	if len(s.plan().Disruptions) > 0 {
		s.startRecord(ctx)
	}
	return s.arrangeUnsealing(ctx)
}

// inspectTarget collects the information that determines which checks run, and how. It only reads.
func (s *session) inspectTarget(ctx context.Context) (err error) {
	s.about, err = describe(ctx, s.target)
	if err != nil {
		return fmt.Errorf("describing the target: %w", err)
	}
	if err := s.detectCapabilities(ctx); err != nil {
		return fmt.Errorf("detecting which faults the cluster supports: %w", err)
	}
	if !s.onKind && s.refusedOutsideKind != nil {
		return s.refusedOutsideKind
	}
	if err := s.detectTraits(ctx); err != nil {
		return err
	}
	if s.opts.ViaIngress {
		s.ingress, s.ingressName, err = provision.Ingress(ctx, s.target)
		if err != nil {
			return fmt.Errorf("--via-ingress: %w", err)
		}
		s.remark("Outages were measured through " + s.ingressName + ".")
	}
	return nil
}

// checkToken fails early if the load cannot get a token, so that standbys are not restarted for unmeasurable faults.
func (s *session) checkToken(ctx context.Context) error {
	if s.failover && s.target.Custody == nil && s.plan().hasFaults() {
		return provision.CheckToken(ctx, s.target)
	}
	return nil
}

// detectTraits detects the target's traits, and adapts the checks and budgets to them.
func (s *session) detectTraits(ctx context.Context) (err error) {
	s.traits, err = TraitsOf(ctx, s.target)
	if err != nil {
		return fmt.Errorf("detecting Vault's configuration: %w", err)
	}
	s.faults.Target = s.target
	s.faults.RestartOnlyPod = s.permits(restartedOnlyPod)
	s.faults.DataElsewhere = !s.traits.DataInPods()
	s.faults.NoStorageLock = !s.traits.HasStorageLock()
	for _, trait := range s.traits.List() {
		s.about.Traits = append(s.about.Traits, report.Trait(trait))
	}
	if s.traits.Entrance { // the search for the traits is wider than the target's
		delete(s.about.Unseen, "ingress")
	}
	if err := s.dropInapplicable(Checks()); err != nil {
		return err
	}
	s.fitBudgets()
	return nil
}

func (s *session) fitBudgets() {
	for _, c := range Checks() {
		if s.measuresOnly(c) {
			delete(s.budgets, c.ID)
		}
	}
	if s.traits.UnsealEvery > 0 && !s.unsealsItself() {
		s.remarks = append(s.remarks, s.budgets.extendForUnsealer(s.traits))
	}
	var remark string
	s.builtIn = s.budgets
	s.baseBudgets = s.budgets.with(s.ownBudgets)
	s.budgets, s.longer, remark = s.builtIn.effective(s.ownBudgets, s.traits, 0, s.applicableIDs(Checks()))
	if remark != "" {
		s.remarks = append(s.remarks, remark)
	}
}
