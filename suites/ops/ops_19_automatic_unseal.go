package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

var ops19 = conformance.Check{
	ID: "OPS-19", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "automatic unsealing is configured",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick | conformance.ProfileFailover,
	Gate:      conformance.GateUnsealer,
	Assertion: "a restarted pod can start and is unsealed without an operator: there is auto-unseal, or an unsealer that runs and reaches sealed pods; its keys are available, and so is everything that the pods mount",
	Source:    "bank-vaults#852 and #1760: the Secret with the unseal keys was deleted or belonged to another Vault, which went unnoticed until a restart; hashicorp/vault#14833",
	Observe:   "reads sys/seal-status; looks for sidecars, postStart hooks, CronJobs and Deployments that unseal Vault; follows their addresses through Services and NetworkPolicies to a sealed pod; compares the threshold with the keys in the key store, the unsealer's Secrets and the keys file, or reads sys/seal-backend-status with auto-unseal; has the stack's sidecar test the stored keys; checks that the objects of Vault's and the unsealer's pods exist; warns about a placeholder in the Secret for the keys, and about a script that initializes Vault again and overwrites them",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A restarted pod is not unsealed automatically",
		Impact:  "Pods that restart stay sealed until an operator acts.",
		Fix: "An initialized Vault does not unseal with a new seal stanza until you migrate its seal. Use auto-unseal " +
			"or run an unsealer. If you already do, restore its keys, its access to them, or the missing Secret or " +
			"ConfigMap.",
	},
}

var (
	manualUnseal = conformance.Cause{ID: "manual-unseal", Legacy: true, Imminent: true,
		Fix: "Use auto-unseal or run an unsealer. A new seal stanza in an initialized Vault requires a seal migration: " +
			"take a backup, restart each standby and run vault operator unseal -migrate in it, then step down and restart the active pod."}
	keysUnavailable = conformance.Cause{ID: "unseal-keys-unavailable", Legacy: true}
	outdatedKeys    = conformance.Cause{ID: "outdated-keys", Risk: conformance.RiskData,
		Problem: "Vault needs older keys than the newest in the key store",
		Fix:     "Keep the listed versions enabled, and run bootstrap rotate again."}
)

var _ = conformance.Assert(ops19, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("looking up the Secrets and ConfigMaps that Vault pods require")
	template := conformance.Observe(r.Target.Template(ctx))
	lookup := conformance.Observe(nextstart.NewLookup(ctx, r.Target.Config))
	lost, err := nextstart.Missing(nextstart.Required(template.Spec, r.Target.Namespace), lookup)
	r.Unchecked("the objects that Vault pods require", err)
	g.Expect(lost).To(BeEmpty(), conformance.Because("%s %s missing and required for Vault pods to start: running pods are not affected, but the next pod that restarts will stay down; restore the missing data now", strings.Join(lost, ", "), english.Plural(len(lost), "is", "are")))

	// A running unsealer does not notice that the Secret with its keys was deleted.
	r.By("looking up the Secrets and ConfigMaps that unsealer pods require")
	list, err := r.Target.Client.CoreV1().Pods(r.Target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return r.Inconclusive("listing the pods of namespace %s: %w", r.Target.Namespace, err)
	}
	unsealer, lost, err := unsealerLacks(list.Items, r.Target.Selector, lookup)
	r.Unchecked("the objects that the unsealer requires", err)
	g.Expect(lost).To(BeEmpty(), conformance.Because("%s %s missing and required by pod %s, which unseals Vault: that pod may keep working with what it has already loaded, but after it restarts, any Vault pod that restarts stays sealed; restore the missing data now",
		strings.Join(lost, ", "), english.Plural(len(lost), "is", "are"), unsealer))

	r.By("verifying that the unseal keys or the auto-unseal key are available")
	pod, seal, err := anySeal(ctx, r.Target)
	conformance.Prepare(err)
	if r.Target.Custody != nil {
		readable, unread, err := countUnsealKeys(ctx, r.Target)
		conformance.Prepare(err)
		r.Measure("shares_readable_total", float64(readable))
		g.Expect(readable).To(meetUnsealThreshold(seal, unread))
	}
	var stored sidecar.Keys
	if r.Target.SidecarContainer != "" {
		const what = "whether the keys in the key store match Vault"
		stored, err = sidecar.CheckKeys(ctx, r.Target)
		r.Unchecked(what, err)
		if stored.Result == sidecar.KeysInvalid {
			return keysUnavailable.Errorf("", "%s", stored.Why)
		}
		if stored.Outdated != "" {
			r.WarnOf(outdatedKeys, "%s", stored.Outdated)
		}
		if err == nil && stored.Result != sidecar.KeysVerified {
			r.Omit("%s (%s)", what, stored.Why)
		}
	}
	if !seal.RecoverySeal && (r.Target.Custody != nil || stored.Result == sidecar.KeysVerified) {
		return checkSharesFile(r, seal, true)
	}
	if seal.RecoverySeal {
		conformance.Prepare(checkSharesFile(r, seal, true))
		client, done, err := r.Target.Pod(ctx, pod)
		conformance.Prepare(err)
		defer done()
		state, err := readBackends(ctx, client)
		if reportsSealHealth(r.Traits) || !vaultclient.HasStatus(err, http.StatusBadRequest, http.StatusForbidden) {
			conformance.Prepare(err)
		}
		if state == nil {
			r.PassesAs("auto-unseal is configured; Vault does not report its health")
			return deferToRestart(r, runRestarts(r), "this Vault version does not report whether it can reach its auto-unseal key")
		}
		g.Expect(state).To(reachAutoUnsealKey())
		return nil
	}
	r.By("following the unsealer to a sealed pod")
	if err := checkUnsealers(ctx, r, seal); err != nil {
		return err
	}
	unsealer, err = r.Target.Unsealer(ctx)
	if errors.Is(err, target.ErrNoUnsealer) {
		return withoutUnsealer(r, err)
	}
	conformance.Prepare(err)
	describeUnsealing(r, unsealer)
	return deferToRestart(r, runRestarts(r), "this run cannot access the unseal keys: "+r.Target.CustodyReason)
})

var _ = conformance.Lint(ops19, conformance.Static{Body: staticUnsealer, Remaining: "whether the keys are available, and the objects that the pods mount exist", Settings: []string{"storage"}})

func staticUnsealer(ctx context.Context, r *conformance.Case) error {
	start := conformance.Observe(nextstart.ReadManifests(ctx, r.Target))
	switch _, hidden := start.DeclaredSeal(); {
	case start.DevMode():
		return r.NotApplicable("Vault runs in dev mode, which unseals itself")
	case r.Traits.Unsealer != "":
		return start.ReadUnsealers(ctx, r.Target, r.Traits).Check(ctx).RecordAll(r)
	case hidden != nil:
		return r.Skip("%v", hidden)
	}
	return withoutUnsealer(r, target.ErrNoUnsealer)
}

// withoutUnsealer is the verdict on a Vault with a Shamir seal for which the run relies on no unsealer.
func withoutUnsealer(r *conformance.Case, why error) error {
	if r.Traits.DataInMemory() {
		return r.NotApplicable("Vault keeps its data in memory, as in dev mode, so a restart leaves nothing to unseal")
	}
	switch r.Traits.Unsealing {
	case target.UnsealInferred:
		return r.NotApplicable("%s appears to unseal restarted pods. Only a restart can confirm that, and this run restarts no pods; run `vaultproof failover`", r.Traits.Unsealer)
	case target.UnsealManual:
		return manualUnseal.Errorf("", "this Vault needs manual unseal after every restart, so a crash, a drain or an upgrade takes pods out until an operator enters the unseal keys (%s)", r.Traits.Unknown[target.TraitUnsealer])
	}
	return r.Inconclusive("cannot determine whether the unseal keys are available; ask the key holders: %s", cmp.Or(r.Traits.Unknown[target.TraitUnsealer], why.Error()))
}

// runRestarts reports whether the run restarts a standby, or the only pod.
func runRestarts(r *conformance.Case) bool { return r.Runs(restarts) || r.Runs("RES-14") }

// restarts is the ID of the check that verifies that a restarted pod is unsealed.
const restarts = "REH-01"

// deferToRestart returns the result when only a restart can provide evidence. restarted is true if the run has one.
func deferToRestart(r *conformance.Case, restarted bool, why string) error {
	if !restarted {
		return r.NotApplicable("%s. Only a restart can confirm that a pod is unsealed again, and this run restarts no pods; if Vault has a standby, use --run-checks %s", why, restarts)
	}
	r.Note("%s; a restart in this run shows whether a pod is unsealed again", why)
	return nil
}

// anySeal returns the seal status of the first pod that responds.
func anySeal(ctx context.Context, t *target.Target) (pod string, seal *api.SealStatusResponse, err error) {
	pods, err := t.Pods(ctx)
	if err != nil {
		return "", nil, err
	}
	err = errors.New("no Vault pods found")
	for _, p := range pods {
		if seal, err = t.SealStatus(ctx, p.Name); err == nil {
			return p.Name, seal, nil
		}
	}
	return "", nil, err
}

// countUnsealKeys counts the readable unseal keys in the key store. unread is the error for the first unreadable one.
func countUnsealKeys(ctx context.Context, t *target.Target) (readable int, unread error, err error) {
	names, err := t.CustodySecrets(ctx)
	if err != nil {
		return 0, nil, err
	}
	for _, name := range names {
		if !strings.HasPrefix(name, t.CustodyPrefix+"-"+target.ShareSecret) {
			continue
		}
		share, err := t.Custody.Read(ctx, name)
		switch {
		case err == nil:
			clear(share.Payload)
			readable++
		case !errors.Is(err, custody.ErrNotFound) && !errors.Is(err, custody.ErrDenied) && !errors.Is(err, custody.ErrCorrupt):
			return readable, unread, fmt.Errorf("reading %s from the key store: %w", name, err)
		case unread == nil:
			unread = fmt.Errorf("%s: %w", name, err)
		}
	}
	return readable, unread, nil
}

// meetUnsealThreshold compares the number of readable unseal keys with Vault's seal status.
func meetUnsealThreshold(seal *api.SealStatusResponse, unread error) OmegaMatcher {
	return conformance.Matcher(func(readable int) error {
		switch {
		case !seal.Initialized && readable > 0:
			return fmt.Errorf("Vault is uninitialized, but the key store holds %d unseal keys from a previous installation: the volumes are new and the keys are old; restore a snapshot, or clear the key store if the old data is not needed", readable)
		case readable < seal.T && seal.RecoverySeal:
			return keysUnavailable.Errorf("", "only %d recovery keys can be read from the key store, but %d are required for "+
				"a root token or a rekey: enable or restore their secret versions", readable, seal.T)
		case readable < seal.T && unread != nil:
			return keysUnavailable.Errorf("", "only %d unseal keys can be read from the key store, but the unseal threshold is %d (%w): enable or restore their secret versions before any pod restarts", readable, seal.T, unread)
		case readable < seal.T:
			return keysUnavailable.Errorf("", "the key store holds %d unseal keys, but the unseal threshold is %d: a pod that restarts stays sealed", readable, seal.T)
		default:
			return nil
		}
	})
}

// reportsSealHealth reports whether Vault has sys/seal-backend-status. Others deny an unknown path without a token.
func reportsSealHealth(t target.Traits) bool { return isVaultSince(t, 16) }

// backends is the response of sys/seal-backend-status.
type backends struct {
	Healthy        bool
	UnhealthySince string `json:"unhealthy_since"`
	Backends       []struct {
		Name           string
		Healthy        bool
		UnhealthySince string `json:"unhealthy_since"`
	}
}

// readBackends returns nil for a Vault that does not know the path.
func readBackends(ctx context.Context, c *api.Client) (*backends, error) {
	response, err := c.Logical().ReadRawWithContext(ctx, "sys/seal-backend-status")
	if vaultclient.HasStatus(err, http.StatusNotFound, http.StatusMethodNotAllowed) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading sys/seal-backend-status: %w", err)
	}
	defer response.Body.Close()
	var state backends
	if err := response.DecodeJSON(&state); err != nil {
		return nil, fmt.Errorf("reading sys/seal-backend-status: %w", err)
	}
	return &state, nil
}

// reachAutoUnsealKey evaluates the result of Vault's periodic health check of its auto-unseal key.
func reachAutoUnsealKey() OmegaMatcher {
	return conformance.Matcher(func(b *backends) error {
		for _, one := range b.Backends {
			if !one.Healthy {
				return keysUnavailable.Errorf("", "Vault has been unable to reach the auto-unseal key of seal %q since %s, so a pod that restarts stays sealed: check whether the seal's credentials have expired", one.Name, one.UnhealthySince)
			}
		}
		if !b.Healthy {
			return keysUnavailable.Errorf("", "Vault has been unable to reach its auto-unseal key since %s, so a pod that restarts stays sealed: check whether the seal's credentials have expired", b.UnhealthySince)
		}
		return nil
	})
}
