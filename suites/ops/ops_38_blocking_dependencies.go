package ops

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/vaultaddr"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var ops38 = conformance.Check{
	ID: "OPS-38", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "no audit socket or self-dependency can block Vault",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "no single audit socket or syslog daemon can block every request, and Vault does not need itself to start",
	Source:    "hashicorp/vault#15932 and #5361: Vault refused every request while its audit socket was unreachable",
	Observe: "reads sys/audit and the address of a transit seal; warns if External Secrets, the Vault Secrets Operator, cert-manager, " +
		"the Secrets Store CSI driver or the agent injector gets something that Vault's pods or its unsealer need from this Vault; " +
		"follows the admission webhooks that must admit those pods to the pods that serve them. " +
		"In a run without OPS-02, such as an audit, it also warns if no audit device is enabled",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "One dependency can block every request",
		Impact:  "While it is unavailable, Vault refuses all requests, including the one that would remove the dependency.",
		Fix:     "Enable a second audit device with another destination.",
		Example: "vault audit enable -path=stdout file file_path=stdout\n",
	},
}

var (
	onlyRemoteAuditDevice = conformance.Cause{ID: "only-audit-device-is-remote"}
	sealedByItself        = conformance.Cause{
		ID: "transit-seal-is-this-vault", Blocks: conformance.BlocksRestarts,
		Problem: "Vault needs itself to unseal",
		Fix: "Another Vault's key cannot decrypt this Vault's data, so do not only change the address. Take a " +
			"snapshot, and migrate the seal to another Vault while the active pod still runs.",
	}
)

var _ = conformance.Assert(ops38, conformance.Conformance, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	r.By("reading the audit devices")
	var list []device
	err := walk.Read(ctx, r, func(c *api.Client) (err error) {
		list, err = devices(ctx, c)
		return err
	})
	r.Unchecked("the audit devices", err)
	records := slices.ContainsFunc(list, func(d device) bool { return !d.discards() })
	if err == nil && !records && !r.Runs(ops02.ID) {
		r.WarnOf(noAuditDevice, "sys/audit lists no audit device that keeps its records, so no request is logged: enable two")
	}
	blocking := r.Proven(checkAuditDestinations(list, r.Warn))
	r.By("following what Vault's pods need to its source")
	return errors.Join(blocking, checkCycles(ctx, r))
})

var _ = conformance.Lint(ops38, conformance.Static{
	Body: checkCycles, Remaining: "the audit devices, and objects that are not in the manifests", Settings: []string{"seal", "secretName", "target", "failurePolicy"},
	BeforeRestart: func(ctx context.Context, r *conformance.Case) error {
		return checkTransitCycle(r, conformance.Observe(nextstart.ReadManifests(ctx, r.Target)))
	},
})

// checkAuditDestinations evaluates the devices that log every request.
func checkAuditDestinations(list []device, warn func(format string, args ...any)) error {
	list = unfiltered(list)
	for _, d := range list {
		if timeout, err := time.ParseDuration(d.options["write_timeout"]); d.kind == "socket" && err == nil && timeout == 0 && !strings.HasPrefix(d.options["socket_type"], "udp") {
			warn("audit device %s has write_timeout=0, so a receiver that stops reading blocks every request, even with a second device: set a timeout", d)
		}
	}
	if len(list) == 0 || slices.ContainsFunc(list, func(d device) bool { return d.sink() != list[0].sink() }) {
		return nil
	}
	switch d := list[0]; {
	case d.kind == "socket" || d.kind == "syslog":
		return onlyRemoteAuditDevice.Of(d.path).Errorf("", "audit device %s is the only destination of the audit log, so Vault refuses every request while its receiver is unavailable: enable a second device", d)
	case d.file() != "" && !strings.HasPrefix(d.file(), "/dev/std") && !strings.HasPrefix(d.file(), "/proc/") && d.file() != "/dev/null":
		warn("audit device %s is the only destination of the audit log, so Vault refuses every request once its volume is full: enable a second device", d)
	}
	return nil
}

// checkCycles finds what Vault's pods get from this Vault. Most cycles are only warnings, because a Secret outlives
// an outage of its source.
func checkCycles(ctx context.Context, r *conformance.Case) error {
	start := conformance.Observe(nextstart.ReadManifests(ctx, r.Target))
	v := conformance.Observe(clients.Of(r.Target))
	deliveries, err := v.DeliveriesTo(ctx, conformance.Observe(r.Target.Template(ctx)), secretsToStart(start))
	r.Unchecked("whether Vault needs itself to start", err)
	for _, d := range deliveries {
		r.Warn("%s gets %s from this Vault, and Vault's pods need that to start: in this cycle, nothing can recover it after it is lost or expires while Vault is down; use a source that does not depend on this Vault", d.By, d.What)
	}
	result := start.CheckInitContainers(nextstart.NewCluster(ctx, r.Target.Client, r.Target.Namespace)).Result
	result.Add(checkPrerequisites(ctx, r, v, start))
	return errors.Join(result.RecordAll(r), checkTransitCycle(r, start))
}

// secretsToStart returns the Secrets that the pods need.
func secretsToStart(start *nextstart.Start) (names []string) {
	for _, o := range nextstart.Required(start.Spec, start.Namespace) {
		if o.Kind == podspec.Secret && o.Namespace == start.Namespace {
			names = append(names, o.Name)
		}
	}
	for _, pull := range start.Spec.ImagePullSecrets {
		names = append(names, pull.Name)
	}
	return names
}

var (
	webhookDeadlock = conformance.Cause{
		ID: "webhook-blocks-cold-start", Risk: conformance.RiskOutage, Problem: "An admission webhook prevents a cold start",
		Fix: "Exclude the webhook's own pods and Vault's with its namespaceSelector or objectSelector.",
	}
	unsealerNeedsVault = conformance.Cause{
		ID: "unsealer-needs-this-vault", Risk: conformance.RiskOutage,
		Fix: "Give the unsealer its keys and certificates from a source that does not depend on this Vault.",
	}
)

// checkPrerequisites follows the webhooks and the unsealers, which must run before Vault does, back to this Vault.
func checkPrerequisites(ctx context.Context, r *conformance.Case, v *clients.Vault, start *nextstart.Start) (result assess.Result) {
	template := conformance.Observe(r.Target.Template(ctx))
	template.Namespace = r.Target.Namespace
	workloads := []clients.Workload{{Name: r.Target.Workload(), Template: template}}
	var unsealers []*nextstart.Unsealer
	if len(r.Traits.UnsealerWorkloads) > 0 {
		unsealers = start.ReadUnsealers(ctx, r.Target, r.Traits).All
	}
	for _, u := range unsealers {
		workloads = append(workloads, clients.Workload{Name: u.Name, Template: u.Template})
		deliveries, err := v.DeliveriesTo(ctx, u.Template, podspec.SecretNames(u.Template.Spec))
		result.Unchecked("whether the unsealer needs this Vault", err)
		for _, d := range deliveries {
			result.WarnOf(unsealerNeedsVault, "%s gets %s from this Vault, and %s needs that to unseal it: in this cycle, "+
				"nothing can provide it while all pods are sealed", d.By, d.What, u.Name)
		}
	}
	deadlocks, err := v.Deadlocks(ctx, workloads)
	result.Unchecked("whether an admission webhook prevents a cold start", err)
	for _, d := range deadlocks {
		result.FailIf(webhookDeadlock.Of(d.Webhook), d.Certain, "%s", d.Text)
	}
	return result
}

// checkTransitCycle reports a transit seal whose effective address is this Vault.
func checkTransitCycle(r *conformance.Case, start *nextstart.Start) error {
	_, hidden := start.Config().Parse()
	r.Unchecked("the address of the seal", nextstart.RequestFailure(hidden))
	seals := start.Seals()
	if len(seals) != 1 || seals[0].Type != "transit" {
		return nil
	}
	u, err := url.Parse(start.SettingOf(seals[0], "address").Value)
	if err != nil {
		return nil
	}
	ownPod := vaulthcl.IsLoopback(u.Hostname()) && u.Port() == strconv.Itoa(r.Target.Port())
	if ownPod || vaultaddr.Of(r.Target).Has(u.Hostname(), r.Target.Namespace) {
		return sealedByItself.Errorf("", "the transit seal connects to %s, which is this Vault: in this cycle, no pod can start once all have stopped", u.Host)
	}
	return nil
}
