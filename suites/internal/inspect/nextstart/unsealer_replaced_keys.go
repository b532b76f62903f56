package nextstart

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
)

// This file finds what overwrites the stored unseal keys.

var (
	// BlankKeys means that the Secret for the keys has a placeholder instead.
	BlankKeys = conformance.Cause{
		ID: "unsealer-keys-are-blank", Risk: conformance.RiskData,
		Fix: "Remove the Secret's values from the manifests, and keep a copy of the keys outside the cluster. " +
			"If the Secret is already empty, restore the keys before a pod restarts.",
	}
	replacedKeys = conformance.Cause{
		ID: "initialization-replaces-keys", Risk: conformance.RiskData,
		Fix: "Refuse to initialize Vault if keys are already stored, and never overwrite them.",
	}
)

var (
	// keyEntry matches the names under which a Secret holds unseal keys, such as unseal-key-1 or init.json.
	keyEntry = regexp.MustCompile(`(?i)^((vault|bao|cluster)[-_.]?)?((unseal|recovery|master)[-_.]?)?` +
		`(keys?|shares?|shards?|unseal|recovery|init([-_](keys|output|response|data))?)([-_.]?(\d+|b64|hex|json|txt))*$`)
	// mayBeKey matches a value that is long or binary, as an encrypted key is too, or is a number of keys.
	mayBeKey = regexp.MustCompile(`[\w+/]{40}|(?s:.{100})|\x{FFFD}|^\d+$`)
	// dummyValue matches the values that only reserve a place.
	dummyValue = regexp.MustCompile(`(?i)^\W*$|placeholder|change.?me|replace|dummy|todo`)
	// namesUnsealKey matches the names that mean unseal keys whatever reads them.
	namesUnsealKey = regexp.MustCompile(`(?i)unseal|recovery`)
)

// BlankEntries returns the entries of a Secret that are meant for unseal keys, if it has none.
func (all *Unsealers) BlankEntries(secret podspec.Object, data map[string][]byte) (blank []string) {
	if secretfile.CountKeys(slices.Collect(maps.Values(data))...).Total() > 0 {
		return nil
	}
	readers := all.readersOf(secret)
	for _, entry := range slices.Sorted(maps.Keys(data)) {
		value := strings.TrimSpace(string(data[entry]))
		switch named, dummy := keyEntry.MatchString(entry), dummyValue.MatchString(value) && !mayBeKey.MatchString(value); {
		case named && len(readers) > 0 && !mayBeKey.MatchString(value),
			named && dummy && secret.Namespace == all.start.Namespace && namesUnsealKey.MatchString(secret.Name+entry),
			dummy && slices.ContainsFunc(readers, func(u *Unsealer) bool { return u.submits(entry) }):
			blank = append(blank, entry)
		}
	}
	return blank
}

// readersOf returns the unsealers that mount a Secret, or name it in a command or a variable.
func (all *Unsealers) readersOf(secret podspec.Object) []*Unsealer {
	named := regexp.MustCompile(`(^|[\s=/"'])` + regexp.QuoteMeta(secret.Name) + `($|[\s"';)])`)
	return slices.DeleteFunc(slices.Clone(all.All), func(u *Unsealer) bool {
		return !slices.ContainsFunc(u.containers, func(c corev1.Container) bool {
			return slices.ContainsFunc(u.pod.UsedBy(c), func(r podspec.Reference) bool { return r.Object == secret }) ||
				slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool { return e.Value == secret.Name }) ||
				strings.Contains(strings.ToLower(u.script(c)), "secret") && named.MatchString(u.script(c))
		})
	})
}

// submits reports whether the argument of the unseal operation is the file or the variable of a Secret's entry.
func (u *Unsealer) submits(entry string) bool {
	return slices.ContainsFunc(u.containers, func(c corev1.Container) bool {
		names := regexp.QuoteMeta(entry)
		for _, e := range c.Env {
			if ref, ok := podspec.EnvReference(e, ""); ok && ref.Items[0].Key == entry {
				names += "|" + regexp.QuoteMeta(e.Name)
			}
		}
		uses := regexp.MustCompile(`[/${(](` + names + `)\b`)
		calls := submittedKey.FindAllStringSubmatch(u.scriptWithPaths(c), -1)
		return slices.ContainsFunc(calls, func(call []string) bool { return uses.MatchString(call[1]) })
	})
}

// warnAboutBlankKeys reports the Secrets of the unsealers that have a placeholder instead of the keys.
func (all *Unsealers) warnAboutBlankKeys(r *Report) {
	for _, u := range all.All {
		for _, ref := range slices.SortedFunc(maps.Keys(u.pod.Contents), func(a, b podspec.Object) int { return cmp.Compare(a.Name, b.Name) }) {
			if blank := all.BlankEntries(ref, u.pod.Contents[ref].Data); ref.Kind == podspec.Secret && len(blank) > 0 {
				r.WarnOf(BlankKeys, "%s: %s has no unseal key in %s, so a restarted pod stays sealed unless the keys come from elsewhere",
					u.Name, ref, english.ListFirst(blank, 5))
			}
		}
	}
}

var (
	// overwrites matches the commands that replace a stored value. kubectl create fails instead, and a secret manager
	// keeps the earlier version.
	overwrites = regexp.MustCompile(`\b(kubectl|oc)\s[^\n;|&]*\b(delete|patch)\s[^\n;|&]*\bsecrets?\b|` +
		`(?s:(create\s[^\n;|&]*secret\s[^\n;&]*\|\s*(kubectl|oc)\s[^\n;|&]*(apply|replace)|` +
		`(kubectl|oc)\s[^\n;|&]*(apply|replace)\s.*kind: *Secret|kind: *Secret.*(kubectl|oc)\s[^\n;|&]*(apply|replace)))|` +
		`\bcurl\s[^\n;|&]*(PUT|PATCH|DELETE)\b[^\n;|&]*/secrets/|\b(s3|gsutil|storage) cp\s[^\n;|&]*\s["']?(s3|gs)://`)
	// looksBeforeInit matches a condition on the stored keys or on the other pods.
	looksBeforeInit = regexp.MustCompile(`(\b(if|elif|until|while)\s|!\s)[^\n;]*(get\s+secret|namespaces/\S+/secrets/|(s3|gsutil|storage) ls)|` +
		`get\s+secret[^\n;]*(&&|\|\|)\s*(exit|return|continue|\{)|(?s:(get\s+secret|namespaces/\S+/secrets/).*(\s-[nz]\s|\b(200|404)\b))|` +
		`(\[|\btest)\s+(!\s+)?-[sfe]\s+\S*(?i:key|unseal|shar[de]|secret)|sys/leader|-active\b`)
	// runsAgain matches the manifest of a Job that Helm, Argo CD or Flux creates again.
	runsAgain = regexp.MustCompile(`(pre|post)-upgrade|argocd\.argoproj\.io/hook|ttlSecondsAfterFinished`)
)

// warnAboutReplacedKeys reports a script that initializes a pod with an empty volume, and then stores the new keys in
// place of the old ones.
func (all *Unsealers) warnAboutReplacedKeys(ctx context.Context, r *Report) {
	if !all.traits.DataInFolder() {
		return
	}
	workloads := map[string]podspec.Pod{all.start.workloadName(): all.start.Pod}
	for _, u := range all.All {
		if !u.Local && !strings.HasPrefix(u.Name, "Job ") {
			workloads[u.Name] = u.pod
		}
	}
	if all.target.InManifests() {
		for _, h := range readHelpers(ctx, all.target, all.start.Namespace, jobResources+" apps/deployments") {
			if own := h.Kind == all.start.workload.kind && h.Name == all.start.workload.Name; !own && (h.Kind != "Job" || runsAgain.MatchString(h.text)) {
				workloads[h.Kind+" "+h.Namespace+"/"+h.Name] = h.pod
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(workloads)) {
		u := Unsealer{pod: workloads[name]}
		for _, c := range slices.Concat(u.pod.Spec.InitContainers, u.pod.Spec.Containers) {
			script := u.script(c)
			if at := firstInit(script); at >= 0 && overwrites.MatchString(script) && !looksBeforeInit.MatchString(script[:at]) {
				r.WarnOf(replacedKeys, "%s: container %s runs operator init if a pod has lost its volume, and overwrites the stored keys, "+
					"so the existing data and snapshots can no longer be unsealed", name, c.Name)
			}
		}
	}
}
