package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/readiness"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/storedkeys"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

// keysCheck reports disclosed root tokens, unseal keys and recovery keys.
const keysCheck = "ISO-11"

var (
	// generalCauses apply to nearly every deployment.
	generalCauses = []string{"no-node-pool", "node-pool-not-tainted", "no-zone-spread", "no-network-policy", "pdb-keeps-unhealthy-pods"}
	// standbyCauses matter only if another pod could serve the request.
	standbyCauses = []string{"service-publishes-unready-pods", readiness.SealedIsReady.ID}
)

func (f Finding) general() bool { return slices.Contains(generalCauses, f.Cause) && !f.introduced() }

func (f Finding) disclosure() bool {
	return f.Check == keysCheck || strings.HasPrefix(f.Cause, "plaintext-credential")
}

// dropStandbyFindings removes the findings that have no consequence for a single pod.
func dropStandbyFindings(c *report.Check) {
	before := len(c.Findings)
	c.Findings = slices.DeleteFunc(c.Findings, func(f report.Finding) bool { return slices.Contains(standbyCauses, f.Cause) })
	if before > 0 && len(c.Findings) == 0 {
		c.Status, c.Inapplicable, c.Reason = report.Skipped, true, "no other pod can serve a request while the only one is sealed"
	}
}

// failDisclosedKeys turns warnings of keysCheck into findings. The check cannot verify that a key belongs to the
// running Vault, but any key in manifests is disclosed. A Secret that was read from a cluster is not.
func (b *builder) failDisclosedKeys(set *manifest.Set, r *runner.StaticResult) error {
	finder, err := storedkeys.NewFinder()
	if err != nil {
		return err
	}
	for _, o := range set.Objects {
		object := o.GetKind() + " " + cmp.Or(o.GetNamespace(), b.target.Namespace) + "/" + o.GetName()
		short := strings.Replace(object, " "+b.target.Namespace+"/", " ", 1) // as in the findings of the check
		hits := slices.DeleteFunc(finder.Find(o.Unstructured), func(h storedkeys.Hit) bool {
			return h.Kind == "" || h.Evidence == leak.Format && h.Kind != leak.RootToken
		})
		advice := report.Advice{Rank: int(conformance.RiskData), Problem: "The manifests disclose a root token or a key"}
		var message string
		switch {
		case slices.ContainsFunc(r.Findings, func(f report.Finding) bool { return f.Object == short }):
			continue
		case len(hits) > 0 && (o.GetKind() != "Secret" || o.GetUID() == ""):
			message = fmt.Sprintf("%s contains %s", object, hits[0])
			advice.Fix = "Copy it to a safe place, and remove it. The repository's history keeps the value. " + promisecheck.ReplaceKeysFix
		case storesRootToken(o):
			message, advice.Problem = object+" has the operator keep the root token in a Secret", "A root token is stored in the cluster"
			advice.Fix = "Set spec.unsealConfig.options.storeRootToken to false. Then revoke the token with -mode=orphan, which " +
				"keeps its child tokens but not its leases, and delete vault-root from the Secret."
		default:
			continue
		}
		r.Warnings = slices.DeleteFunc(r.Warnings, func(warning string) bool { return r.WarningObjects[warning] == object })
		r.Status, r.Reason, r.Settings = report.Failed, cmp.Or(r.Reason, message), append([]string{"unsealConfig"}, r.Settings...)
		r.Findings = append(r.Findings, report.Finding{
			Cause: "keys-stored-in-object", Object: short, Detail: plain(storedkeys.Places(hits)),
			Observed: []string{message}, Advice: &advice,
		})
	}
	return nil
}

// storesRootToken reports whether the bank-vaults operator writes the root token to a Secret, which is its default.
func storesRootToken(o manifest.Object) bool {
	spec, _ := o.Object["spec"].(map[string]any)
	unseal, _ := spec["unsealConfig"].(map[string]any)
	options, _ := unseal["options"].(map[string]any)
	return o.GroupVersionKind().GroupKind().String() == "Vault.vault.banzaicloud.com" && options["storeRootToken"] != false &&
		!slices.ContainsFunc([]string{"alibaba", "aws", "azure", "google", "hsm", "oci", "vault"}, func(store string) bool { return unseal[store] != nil })
}
