package isolation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/storedkeys"
)

// mostFindings limits the failures, and the warnings, that ISO-11 describes.
const mostFindings = 10

var iso11 = conformance.Check{
	ID: "ISO-11", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "Kubernetes objects leak no unseal key or root token",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "No Kubernetes object or volume of Vault contains Vault's unseal keys, recovery keys or a root token, except for the unseal keys in the Secret of an unsealer, and no workload prints them to its log",
	Source:    "HashiCorp's production hardening guide; the output of vault operator init is often saved in a Secret in Vault's namespace",
	Observe: "searches Secrets, Helm releases, ConfigMaps, the Events in Vault's namespace, and the annotations, labels, environment variables, commands and termination messages of pods, workloads and their earlier revisions; with pods/exec, also the files on Vault's volumes: " +
		"by value for the keys and tokens that the run has, and by shape for others. It never prints, stores or uses what it finds. " +
		"It only warns about a key that may belong to another Vault or has a vague name, a root token by shape (it may be revoked), a known token that is not a root token, and the Secrets of vaultproof's own runs. " +
		"Unseal keys in the Secret of an unsealer are a warning too, but complete init output fails, because no unsealer needs the root token. " +
		"Every run with restarts or faults also searches before and after them, and watches the namespaces of Vault and its unsealer for secrets that appear in between. " +
		"It reads up to 20,000 objects of each kind in Vault's namespace. Elsewhere, it stops after a few seconds for " +
		"each kind, and reports its coverage",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Vault's keys or a root token are stored in the cluster",
		Impact:  "Anyone who can read the object, an etcd backup or, for a Secret, create a pod in its namespace can take control of Vault.",
		Fix: "Restarted pods stay sealed if an unsealer loses the keys or does not get the new ones, and revoking the " +
			"root token revokes the leases that it created. Copy the keys out of the cluster and keep them, because " +
			"earlier snapshots need them. Delete them from the object and from its old ControllerRevisions or " +
			"ReplicaSets. Backups of the cluster keep the old values, so then rotate the encryption key, rekey Vault " +
			"two minutes later, and revoke the root token with -mode=orphan, which keeps its child tokens.",
		Example: `vault operator rotate && sleep 130                          # until Vault has deleted the upgrade key
vault operator rekey -init -key-shares=5 -key-threshold=3   # with auto-unseal, add -target=recovery
# Each key holder then runs vault operator rekey. Give the new keys to the unsealer.
vault token revoke -mode=orphan ROOT_TOKEN                  # once administrators can log in another way
`,
	},
}

var _ = conformance.Assert(iso11, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("searching the Kubernetes objects for keys and tokens")
	needles, err := r.Target.Needles(ctx)
	if !errors.Is(err, target.ErrNoCustody) {
		r.Unchecked("for the values of this Vault's keys and tokens", err)
	}
	needles = storedkeys.Searchable(needles)
	finder := conformance.Observe(storedkeys.NewFinder(needles...))
	if !finder.KnowsKeys() {
		r.Omit("the values of the keys, which were searched for by format and context")
	}
	search := recordStoredKeys(ctx, r, finder, false)
	for _, coverage := range search.coverage {
		r.Cover(coverage)
	}
	r.Unchecked("all objects for keys and root tokens", errors.Join(search.failed...))
	r.Unchecked("whether the admin token, which is stored in the cluster, is a root token", search.lookupErr)
	r.Measure("objects_searched_total", float64(search.searched))
	r.Measure("secrets_searched_total", float64(len(needles)))
	r.Log.Append(search.covered().Event(timeline.Objects))
	exposed := errors.Join(append(search.printed, r.Violations(promisecheck.Custody(r.Log.Since(time.Now()))))...)
	g.Expect(exposed).To(Succeed(), exposed)
	return nil
})

// recordStoredKeys searches the cluster once, records the secrets that it finds, and warns about the doubtful ones.
// afterFaults means that an earlier search has recorded those at rest.
func recordStoredKeys(ctx context.Context, r *conformance.Case, finder *storedkeys.Finder, afterFaults bool) *keySearch {
	search := newKeySearch(r.Target.Client, finder, r.Target.Namespace, r.Target.Workload())
	search.run(ctx)
	search.searchFiles(ctx, r.Target)
	owner := keyOwner{
		namespace: r.Target.Namespace, seal: r.Traits.Seal, otherServer: search.otherServer, knowsKeys: finder.KnowsKeys(),
		unsealers: search.unsealers, unsealerNamespace: r.Traits.UnsealerWorkload.Namespace,
		// The search of the traits also reads scripts in ConfigMaps.
		hiddenUnsealer: r.Traits.Unsealing == target.UnsealInferred || r.Traits.Unsealing != target.UnsealManual && search.missedWorkloads,
	}
	if slices.ContainsFunc(search.holders, (*keyHolder).hasAdminToken) {
		owner.rootAdmin, search.lookupErr = adminIsRoot(ctx, r.Target)
	}
	failures, warnings := owner.evaluate(search.holders)
	readers := newObjectReaders(r.Target.Client)
	describe := func(f keyFinding) string {
		if f.holder.kind == filesKind {
			return f.String()
		}
		return f.String() + "; " + readers.describe(ctx, f.holder.objectID)
	}
	texts := describeFirst(failures, "objects", describe)
	for i, f := range slices.Concat(failures, warnings) {
		s, medium := f.occurrence(r.Target.Namespace, afterFaults), timeline.Objects
		if f.holder.kind == filesKind { // a volume outlives its pod
			s.Object, s.During, medium = r.Target.Workload(), false, timeline.Files
		}
		if i < len(failures) {
			s.Text = texts[min(i, mostFindings)]
		}
		if i < len(failures) && i >= mostFindings {
			s.Object, s.Detail = fmt.Sprintf("%d more objects", len(failures)-mostFindings), f.holder.String()+" "+s.Detail
		}
		r.Log.Append(s.Event(medium))
	}
	for i, warning := range describeFirst(warnings, "objects", describe) {
		if i < mostFindings {
			r.WarnAbout(warnings[i].holder.objectID.String(), "%s", warning)
		} else {
			r.Warn("%s", warning)
		}
	}
	return search
}

var _ = conformance.Lint(iso11, conformance.Static{
	Remaining: "objects that are not in the manifests", Settings: []string{"stringData", "data", "env", "annotations", "command"},
})

// adminIsRoot looks up the token that the user supplied, never one that the search found.
func adminIsRoot(ctx context.Context, t *target.Target) (root bool, err error) {
	err = t.WithProvisioner(ctx, func(c *api.Client) error {
		self, err := c.Auth().Token().LookupSelfWithContext(ctx)
		if err != nil {
			return err
		}
		policies, err := self.TokenPolicies()
		root = slices.Contains(policies, "root")
		return err
	})
	return root, err
}

// describeFirst describes at most mostFindings findings, and counts the others.
func describeFirst[F any](findings []F, what string, describe func(F) string) []string {
	var lines []string
	for _, f := range findings[:min(len(findings), mostFindings)] {
		lines = append(lines, describe(f))
	}
	if more := len(findings) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("similar findings in other %s: %d", what, more))
	}
	return lines
}

// keyOwner holds the facts that determine whether a discovered secret belongs to the Vault under test.
type keyOwner struct {
	// unsealerNamespace is empty unless the unsealer has its own pods.
	namespace, unsealerNamespace string
	// seal is the type of the seal; empty if it is unknown.
	seal string
	// otherServer is another workload in the namespace that runs a Vault server; empty otherwise.
	otherServer string
	// knowsKeys means that the search had keys of this Vault, and rootAdmin that the admin token is a root token.
	knowsKeys, rootAdmin bool
	// unsealers has the namespaces with a workload that looks like an unsealer. hiddenUnsealer means that there may be
	// one that the search did not recognize.
	unsealers      map[string]bool
	hiddenUnsealer bool
}

// keyFinding is an object with secrets. doubt is the reason why it is only a warning.
type keyFinding struct {
	holder    *keyHolder
	hits      []storedkeys.Hit
	caveat    string
	certainty timeline.Certainty
}

// occurrence names an object in Vault's namespace without that namespace, as acceptances do.
func (f keyFinding) occurrence(namespace string, during bool) timeline.Sighting {
	return timeline.Sighting{
		Certainty: f.certainty, Object: strings.Replace(f.holder.String(), " "+namespace+"/", " ", 1),
		Detail: storedkeys.Places(f.hits), Text: f.String(), Written: f.holder.written, During: during,
	}
}

// String names the object and, for each type of secret, the fields that hold it.
func (f keyFinding) String() string {
	var secrets []string
	for _, what := range groupBy(f.hits, storedkeys.Hit.What) {
		fields := distinct(what.items, func(hit storedkeys.Hit) string { return hit.Field })
		secrets = append(secrets, what.key+" ("+enumerate(fields)+")")
	}
	text := f.holder.String() + " contains " + enumerate(secrets)
	if f.caveat != "" {
		text += ": " + f.caveat
	}
	return text
}

// evaluate returns at most one finding for each object.
func (o keyOwner) evaluate(holders []*keyHolder) (failures, warnings []keyFinding) {
	used := slices.ContainsFunc(holders, func(h *keyHolder) bool {
		return h.usedBy != "" && h.namespace == o.namespace && slices.ContainsFunc(h.hits, isUnsealKey)
	})
	for _, holder := range holders {
		finding := keyFinding{holder: holder, hits: o.relevant(holder), certainty: timeline.Leaked}
		if len(finding.hits) == 0 {
			continue
		}
		var caveats []string
		for _, hit := range finding.hits {
			caveats = append(caveats, o.caveat(holder, hit, used))
		}
		if slices.Contains(caveats, "") {
			failures = append(failures, finding)
			continue
		}
		finding.caveat, finding.certainty = caveats[max(slices.IndexFunc(finding.hits, isUnsealKey), 0)], timeline.Tolerated
		unexplained := func(hit storedkeys.Hit) bool { return hit.Kind != "" && o.neededToUnseal(holder, hit, used) == "" }
		if (holder.namespace == o.namespace || holder.namespace == o.unsealerNamespace) && !holder.forRuns && slices.ContainsFunc(finding.hits, unexplained) {
			finding.certainty = timeline.Suspected
		}
		warnings = append(warnings, finding)
	}
	return failures, warnings
}

func isUnsealKey(h storedkeys.Hit) bool { return h.Kind == leak.UnsealKey }

// relevant returns the hits that are worth reporting, with the kind of each one as far as it is known.
func (o keyOwner) relevant(holder *keyHolder) []storedkeys.Hit {
	var hits []storedkeys.Hit
	for _, hit := range holder.hits {
		switch {
		case hit.Needle == target.AdminTokenNeedle && o.rootAdmin:
			hit.Kind = leak.RootToken
		case hit.Needle == target.AdminTokenNeedle && holder.kind == secretKind:
			continue // the right place for a token that is not a root token
		case hit.Needle != "" && hit.Kind == leak.UnsealKey && o.autoUnseals():
			hit.Kind = leak.RecoveryKey
		}
		// A shape follows the values in its field, and adds nothing to one of the same kind.
		if hit.Needle != "" || hit.Evidence == leak.InitOutput || !slices.ContainsFunc(hits, func(h storedkeys.Hit) bool {
			return h.Field == hit.Field && h.Kind == hit.Kind && !h.Partial
		}) {
			hits = append(hits, hit)
		}
	}
	return hits
}

func (o keyOwner) autoUnseals() bool { return o.seal != "" && o.seal != "shamir" }

// caveat returns why a hit does not prove a defect, or "" if it does. used means that a workload uses one of the
// Secrets with unseal keys in Vault's namespace.
func (o keyOwner) caveat(holder *keyHolder, hit storedkeys.Hit, used bool) string {
	byValue := hit.Needle != ""
	switch {
	case hit.Unsearched != "":
		return hit.Unsearched
	case hit.Partial:
		return "check whether the object contains a damaged or truncated copy"
	case byValue && hit.Kind == "":
		return "remove the token from the object, and replace it"
	case holder.forRuns:
		return "vaultproof's own runs use it; give them a token that is not a root token, and no keys"
	case !byValue && hit.Kind == leak.RootToken:
		return "the token was not looked up, so it may be revoked or belong to another Vault; revoke it with -mode=orphan, and remove it from the object"
	case !byValue && holder.namespace != o.namespace && (holder.namespace != o.unsealerNamespace || holder.kind == secretKind):
		return "it may belong to another Vault, because it is outside namespace " + o.namespace
	case !byValue && o.otherServer != "":
		return "it may belong to the Vault of " + o.otherServer
	case !byValue && o.seal != "" && o.autoUnseals() != (hit.Kind == leak.RecoveryKey):
		return "it may belong to another Vault or predate a seal migration, because this Vault's seal is " + o.seal
	}
	if reason := o.neededToUnseal(holder, hit, used); reason != "" {
		return reason + "; with auto-unseal, no key has to be stored in the cluster"
	}
	switch {
	case hit.Evidence == leak.Format:
		return "to confirm it, pass --keys-file"
	case hit.Evidence == leak.InitOutput && o.knowsKeys: // the output has every key, so a current one matches by value
		return "none matches a current key, so they may predate a rekey"
	}
	return ""
}

// neededToUnseal returns why a hit is part of the design of an unsealer, or "" if it is not. No unsealer needs the
// complete output of vault operator init, which includes the root token.
func (o keyOwner) neededToUnseal(holder *keyHolder, hit storedkeys.Hit, used bool) string {
	initOutput := slices.ContainsFunc(holder.hits, func(h storedkeys.Hit) bool { return h.Evidence == leak.InitOutput })
	rootToken := slices.ContainsFunc(holder.hits, func(h storedkeys.Hit) bool { return h.Kind == leak.RootToken })
	switch {
	case holder.kind != secretKind || hit.Kind != leak.UnsealKey || initOutput && rootToken:
		return ""
	case holder.usedBy != "":
		return holder.usedBy + " uses it, presumably to unseal Vault"
	case !used && cmp.Or(o.unsealers[holder.namespace], o.unsealers[o.namespace], o.hiddenUnsealer, holder.namespace == o.unsealerNamespace):
		return "an unsealer may read it through the Kubernetes API"
	}
	return ""
}
