package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// checkUnsealers verifies that the unsealers of a Vault with a Shamir seal can start, reach sealed pods and submit
// enough keys.
func checkUnsealers(ctx context.Context, r *conformance.Case, seal *api.SealStatusResponse) error {
	if r.Traits.Unsealer == "" {
		return checkSharesFile(r, seal, r.Traits.Unsealing == target.UnsealManual) // withoutUnsealer reports that
	}
	unsealers := conformance.Observe(nextstart.ReadManifests(ctx, r.Target)).ReadUnsealers(ctx, r.Target, r.Traits)
	unsealers.Record(r.Log)
	found := unsealers.Check(ctx)
	keys, enough := unsealers.CheckKeys(seal)
	found.Add(keys.Result)
	if r.UnsealsItself() { // the run does not depend on them, so they must not block its faults
		for _, d := range found.Defects {
			r.WarnOf(d.Cause, "%s", d)
			if !r.InSandbox() { // a sandbox lacks their keys
				r.Log.Append(timeline.Event{
					Kind: timeline.Setting, Subject: promisecheck.SettingUnsealerDefect,
					Value: cmp.Or(d.Cause.ID, report.OtherCause), Detail: d.String(),
				})
			}
		}
		found.Defects = nil
	}
	return errors.Join(found.RecordAll(r), checkSharesFile(r, seal, enough))
}

// checkSharesFile compares the keys in the keys file with the threshold. It only warns if optional is true, because
// unsealing is known not to depend on them.
func checkSharesFile(r *conformance.Case, seal *api.SealStatusResponse, optional bool) error {
	have := r.Target.FileKeys()
	if have == 0 || have >= seal.T {
		return nil
	}
	cause := nextstart.TooFewKeys
	cause.ID, cause.Fix = "shares-file-lacks-keys", "Put the current keys in the keys file, and give them to the unsealer. A rekey invalidates the old ones."
	text := fmt.Sprintf("the keys file has %s, but the threshold is %d, so its keys cannot unseal Vault or generate a root token",
		english.Count(have, "key"), seal.T)
	if optional {
		cause.Problem = ""
		r.WarnOf(cause, "%s", text)
		return nil
	}
	return cause.Errorf("", "%s", text)
}

// describeUnsealing states what a pass relies on, because only a restart shows that an unsealer works.
func describeUnsealing(r *conformance.Case, unsealer string) {
	switch {
	case r.UnsealsItself() && r.Traits.Unsealing == target.UnsealManual:
		r.PassesAs("unsealing is manual: pods are unsealed by this run (--unseal)")
		cause := manualUnseal
		cause.Problem, cause.Fix = "A restarted pod stays sealed until an operator enters the keys", manualUnseal.Fix
		r.WarnOf(cause, "outside this run, a restarted pod stays sealed until an operator enters the unseal keys")
	case r.UnsealsItself():
		r.PassesAs("no unsealer is tested: pods are unsealed by this run (--unseal)")
	case r.Traits.UnsealerHidden:
		r.PassesAs("the target file declares an unsealer (%s), which was not found", unsealer)
	default:
		r.PassesAs("restarted pods are to be unsealed by %s", unsealer)
	}
}

// unsealerLacks returns the first unsealer pod that requires missing objects, and those objects. It ignores
// terminated pods, whose spec may be obsolete.
func unsealerLacks(pods []corev1.Pod, vault labels.Selector, lookup nextstart.Lookup) (name string, lost []string, err error) {
	for _, p := range pods {
		if kube.PodEnded(&p) || vault.Matches(labels.Set(p.Labels)) || p.Labels[target.RunLabel] != "" || !unseals(p) {
			continue
		}
		lost, failed := nextstart.Missing(nextstart.Required(p.Spec, p.Namespace), lookup)
		if err = errors.Join(err, failed); len(lost) > 0 {
			return p.Name, lost, err
		}
	}
	return "", nil, err
}

// unseals reports whether a pod may be an unsealer, also by the names of its objects and variables.
func unseals(p corev1.Pod) bool {
	names := []string{p.Name}
	for _, o := range nextstart.Required(p.Spec, p.Namespace) {
		names = append(names, o.Name)
	}
	return slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool {
		for _, e := range c.Env {
			names = append(names, e.Name)
		}
		return podspec.MayHoldKeys(c, names...)
	})
}
