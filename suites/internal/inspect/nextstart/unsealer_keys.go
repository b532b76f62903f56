package nextstart

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
)

// This file compares the keys of an unsealer with Vault's threshold. Only a restart shows that Vault accepts them.

var (
	// fetchesKeys matches the programs with which a script may get or decrypt keys that its objects do not show.
	fetchesKeys = regexp.MustCompile(`\b(aws|gcloud|gsutil|az|op|bw|gpg|sops|age|openssl|kubectl|oc|(vault|bao) (kv|read|write))\s`)
	// submittedKey matches the argument of the CLI's unseal operation, and fixedKey one that is always the same key.
	submittedKey = regexp.MustCompile(`operator\s+unseal\b(?:\s+-\S+)*([^\n;|&>]*)`)
	fixedKey     = regexp.MustCompile(`^\$(?:\(cat (/[\w./-]+)\)|[{(]?(\w+)[})]?)$`)
)

// CheckKeys reports unsealers that have fewer keys than the threshold. enough is true if they are known to have as many.
func (all *Unsealers) CheckKeys(seal *api.SealStatusResponse) (r Report, enough bool) {
	var texts [][]byte
	certain, submitted := len(all.All) >= len(all.traits.UnsealerWorkloads), 0
	for _, u := range all.All {
		own, complete, err := u.keyTexts()
		if err != nil { // Check reports an object of a workload, and CheckFiles one of Vault's pod
			if u.Local && target.Denied(err) {
				r.NotTested("could not check the keys of the unsealer: %v", err)
			} else if u.Local {
				r.Unchecked("the keys of the unsealer", RequestFailure(err))
			}
			return r, false
		}
		texts, certain = append(texts, own...), certain && complete && !u.opaque()
		submitted += cmp.Or(u.submittedKeys(), seal.T)
	}
	if len(all.All) == 0 {
		return r, false
	}
	name, keys := all.All[0].Name, secretfile.CountKeys(texts...)
	const rest = "but the unseal threshold is %d, so a restarted pod stays sealed"
	switch {
	case keys.Total() > 0 && keys.Total() < seal.T && certain:
		r.failFor(TooFewKeys, Seal, name, "it has %s, "+rest, english.Count(keys.Total(), "unseal key"), seal.T)
	case submitted < seal.T:
		r.failFor(TooFewKeys, Seal, name, "it submits %s, "+rest, english.Count(submitted, "unseal key"), seal.T)
	case keys.Total() == 0: // they may be encrypted, or stored elsewhere
		all.warnAboutBlankKeys(&r)
	case keys.Total() < seal.T && all.keyOrigin(all.All[0]).volatile != "":
		r.failFor(volatileKeys, Seal, name, "it has %s of the %d that are required, and the others are only in %s",
			english.Count(keys.Total(), "unseal key"), seal.T, all.keyOrigin(all.All[0]).volatile)
	case keys.Total() < seal.T:
		r.WarnOf(uncertain(TooFewKeys), "%s: it has %s, "+rest+" unless more come from elsewhere", name, english.Count(keys.Total(), "unseal key"), seal.T)
	case certain && (seal.N > 1 && keys.Shares == 0 || seal.N == 1 && keys.Whole == 0):
		r.WarnOf(uncertain(TooFewKeys), "%s: its keys do not have the length of those of a Vault with %s, so they may predate a rekey",
			name, english.Count(seal.N, "unseal key"))
	default:
		return r, true
	}
	return r, false
}

// keyTexts returns everything that may contain an unsealer's keys. complete is false if it may have another source.
func (u *Unsealer) keyTexts() (texts [][]byte, complete bool, _ error) {
	complete = u.Local || len(u.pod.Spec.InitContainers) == 0 && len(u.containers) == len(u.pod.Spec.Containers)
	for _, c := range u.containers {
		files, err := u.pod.MountedFiles(c)
		for _, f := range files {
			texts = append(texts, f.Data)
		}
		for _, v := range u.pod.Variables(c) {
			texts, err = append(texts, []byte(v.Value)), cmp.Or(err, v.Err)
		}
		// The rest is the Secret that bank-vaults reads through the API server.
		used := u.pod.UsedBy(c)
		for _, ref := range podspec.References(corev1.PodSpec{Containers: []corev1.Container{c}}, u.pod.Namespace) {
			if content := u.pod.Contents[ref.Object]; !slices.ContainsFunc(used, func(other podspec.Reference) bool { return other.Object == ref.Object }) {
				texts = slices.AppendSeq(texts, maps.Values(content.Data))
			}
		}
		if err != nil {
			return nil, false, err
		}
		script := u.script(c)
		otherVolume := slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool {
			return len(podspec.VolumeReferences(podspec.VolumeNamed(u.pod.Spec, m.Name), "")) == 0 && strings.Contains(script, m.MountPath)
		})
		texts, complete = append(texts, []byte(script)), complete && !otherVolume && !fetchesKeys.MatchString(script)
	}
	return texts, complete, nil
}

// submittedKeys counts the keys of a script that names each by its own file or variable. It returns 0 for any other.
func (u *Unsealer) submittedKeys() int {
	keys := map[string]bool{}
	for _, c := range u.containers {
		script := u.script(c)
		calls := submittedKey.FindAllStringSubmatch(withoutQuotes.Replace(script), -1)
		if len(calls) == 0 || strings.Contains(script, "sys/unseal") || runsElsewhere.MatchString(script) {
			return 0
		}
		assigned, env := scriptVariables(script, nil), u.pod.Environment(c)
		for _, call := range calls {
			m := fixedKey.FindStringSubmatch(strings.TrimSpace(call[1]))
			if m == nil || m[2] != "" && (assigned[m[2]] != nil || env[m[2]].Name == "") {
				return 0
			}
			keys[m[1]+m[2]] = true
		}
	}
	return len(keys)
}
