package conformance

import (
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// Lasting is a set of effects that remain after a check. Combine them with |. The plan of a run lists them. An
// irreversible one requires a Vault that vaultproof created for testing, or a flag that names it.
type Lasting uint8

const (
	// ReplacedVolume means that a pod's data volume is deleted. The check is skipped without consent.
	ReplacedVolume Lasting = 1 << iota
	// RenewedCertificate means that Vault gets a new certificate and key. The check is skipped without consent.
	RenewedCertificate
	// NewAuditSalt means that a step disables an audit device. No flag permits that, so the check must omit the step
	// unless [Case.Permits] it.
	NewAuditSalt
	// AuditGap means that an audit device fails for a while.
	AuditGap
	// TenantEntities means that test tenants log in.
	TenantEntities
	// ProbeEntities means that the login probes of the target file run.
	ProbeEntities
	// restartedOnlyPod follows from the Vault and the check's disruption; see lastingOf.
	restartedOnlyPod
)

// lastingEffect describes one Lasting.
type lastingEffect struct {
	effect Lasting
	what   string
	// flag is the consent without which the check is skipped.
	flag string
}

var lastingEffects = []lastingEffect{
	{ReplacedVolume, "the data volume of one standby is deleted and replaced", "--replace-volume"},
	{RenewedCertificate, "Vault's certificate and private key are replaced", "--renew-certificate"},
	{restartedOnlyPod, "the only pod is restarted and may not return", "--restart-only-pod"},
	{NewAuditSalt, "audit devices are disabled and get a new salt, so sys/audit-hash no longer matches their earlier records", ""},
	{AuditGap, "an audit file lacks the records of the requests during the fault", ""},
	{TenantEntities, "the logins of the test tenants leave entities in Vault", ""},
	{ProbeEntities, "each login probe leaves the entity of its ServiceAccount in Vault", ""},
}

// permits reports whether the run may cause all of the effects.
func (s *session) permits(effects Lasting) bool {
	if s.opts.ReplaceVolume {
		effects &^= ReplacedVolume
	}
	if s.opts.RenewCertificate {
		effects &^= RenewedCertificate
	}
	if s.opts.RestartOnlyPod {
		effects &^= restartedOnlyPod
	}
	return s.testVault || effects&(ReplacedVolume|RenewedCertificate|restartedOnlyPod|NewAuditSalt) == 0
}

// lastingOf returns the effects of a check on this Vault. A custom check can delete a pod with its own client, so
// fault.Env.Decide alone would not protect the only pod.
func (s *session) lastingOf(c registered) Lasting {
	if s.traits.Replicas == 1 && c.disruption(s.traits) != "" && !c.check.KeepsVaultRunning {
		return c.check.Lasting | restartedOnlyPod
	}
	return c.check.Lasting
}

// Permits reports whether the run may cause the effects. Those that are irreversible require a Vault that vaultproof
// created for testing, or the user's consent. Outside a run, it permits nothing.
func (r *Case) Permits(effects Lasting) bool { return r.session != nil && r.session.permits(effects) }

// lacksConsent returns why a check is skipped, or "" if the run may cause its effects.
func (s *session) lacksConsent(c registered) string {
	if c.check.ID == writesCheck && !c.injectsFault() { // without a fault, its load would prove nothing
		faults := s.applicableIDs(slices.DeleteFunc(Checks(), func(other Check) bool { return !isLoadedFault(other.ID) }))
		if len(faults) > 0 && !slices.ContainsFunc(faults, func(id string) bool { return s.lacksConsent(lookup(id)) == "" }) {
			return s.lacksConsent(lookup(faults[0]))
		}
	}
	for _, e := range lastingEffects {
		if s.lastingOf(c)&e.effect != 0 && e.flag != "" && !s.permits(e.effect) {
			return fmt.Sprintf("%s, and vaultproof did not create this Vault for testing: "+
				"pass %s to allow that, or exclude the check from your profile", e.what, e.flag)
		}
	}
	return ""
}

// createdForTesting reports whether vaultproof created the target for testing: the stack or a sandbox on its own kind
// cluster, or the stack that a Go test deployed. A stack from `vaultproof deploy` elsewhere is the user's Vault.
func (s *session) createdForTesting(ctx context.Context) (bool, error) {
	if !s.onKind && s.opts.TestNamespace == "" {
		return false, nil
	}
	t := s.target
	namespace, err := t.Client.CoreV1().Namespaces().Get(ctx, t.Namespace, metav1.GetOptions{})
	switch {
	case apierrors.IsForbidden(err): // the kubeconfig that created it may read it
		return false, nil
	case err != nil:
		return false, fmt.Errorf("reading namespace %s: %w", t.Namespace, err)
	case !s.onKind:
		return namespace.UID == s.opts.TestNamespace, nil
	case namespace.Labels[target.SandboxLabel] != "":
		return true, nil
	case t.StatefulSet == "":
		return false, nil
	}
	set, err := t.Client.AppsV1().StatefulSets(t.Namespace).Get(ctx, t.StatefulSet, metav1.GetOptions{})
	if err != nil {
		return false, fmt.Errorf("reading %s: %w", t.Workload(), err)
	}
	return set.Labels[target.ManagedBy] == target.ManagedByValue, nil
}

// addLasting adds the lasting effects of the checks that will run, and of the run itself, to its plan.
func (s *session) addLasting(p *Plan, running []registered) {
	disrupts := len(p.Disruptions) > 0
	for _, e := range lastingEffects {
		var ids []string
		for _, c := range running {
			if s.lastingOf(c)&e.effect != 0 {
				ids = append(ids, c.check.ID)
			}
		}
		checks := strings.Join(ids, ", ")
		switch {
		case e.effect == ProbeEntities && !s.hasLoginProbes(), e.effect == TenantEntities && !s.hasTenants():
		case e.effect == ProbeEntities && disrupts: // they also run around each disruption
			p.Lasting = append(p.Lasting, e.what)
		case len(ids) == 0:
		case s.permits(e.effect):
			p.Lasting = append(p.Lasting, e.what+" ("+checks+")")
		default:
			p.Notes = append(p.Notes, checks+" omits the step in which "+e.what+": vaultproof did not create this Vault for testing.")
		}
	}
	if disrupts {
		p.Lasting = append(p.Lasting, "a replaced pod loses its container logs and emptyDir volumes, including any audit files there",
			"another pod may be active")
	}
	if t := s.target; t != nil && !t.ReadsOnly() {
		startsPods := slices.ContainsFunc(running, func(c registered) bool { return c.kind == Chaos || c.check.Uses&LabImage != 0 })
		switch {
		case t.KeyStoreConfig().Endpoint != "":
			p.Lasting = append(p.Lasting, "namespace "+target.SystemNamespace+" and its ServiceAccount "+target.RunnerAccount+
				" are created, unless they exist")
		case (disrupts || startsPods) && t.HelperNamespace() == "":
			p.Lasting = append(p.Lasting, "namespace "+target.SystemNamespace+" is created, unless it exists")
		}
	}
	p.Lasting = append(p.Lasting, "Vault's audit devices record the run's requests")
}

func (s *session) hasLoginProbes() bool {
	logsIn := func(p target.FileProbe) bool { return p.Login != nil }
	return s.target != nil && !s.target.ReadsOnly() && slices.ContainsFunc(s.target.Probes(), logsIn)
}

// hasTenants reports whether the tenancy checks have a cluster. A run on the kind cluster creates one.
func (s *session) hasTenants() bool { return s.opts.Tenants.Kubeconfig != "" || s.onKind }
