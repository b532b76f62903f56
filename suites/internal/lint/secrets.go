package lint

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/expiry"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// placeholder matches the values that SOPS, Argo CD's Vault plugin, vals and Flux replace before a Secret is applied.
var placeholder = regexp.MustCompile(`^(ENC\[|<[\w:/#|. -]+>$|ref\+|\$\{)`)

// secretValues merges the data and the stringData of a Secret. substituted means that a tool replaces a value before
// the Secret is applied.
func secretValues(o *unstructured.Unstructured) (values map[string][]byte, substituted bool) {
	encoded, _ := o.Object["data"].(map[string]any)
	plain, _ := o.Object["stringData"].(map[string]any)
	values = map[string][]byte{}
	for key, value := range encoded {
		text, _ := value.(string)
		decoded, err := base64.StdEncoding.DecodeString(text)
		values[key], substituted = decoded, substituted || err != nil
	}
	for key, value := range plain {
		text, _ := value.(string)
		values[key] = []byte(text)
	}
	for value := range maps.Values(values) {
		substituted = substituted || placeholder.Match(value)
	}
	return values, substituted
}

// resolveSecret merges stringData into data. It reports false if the values are not those that the cluster will get.
func resolveSecret(o *unstructured.Unstructured) bool {
	values, substituted := secretValues(o)
	data := map[string]any{}
	for key, value := range values {
		if len(value) == 0 || substituted {
			return false
		}
		data[key] = base64.StdEncoding.EncodeToString(value)
	}
	delete(o.Object, "stringData")
	o.Object["data"] = data
	return len(data) > 0
}

var (
	// appliedOnce matches the annotations with which Flux leaves an existing object alone.
	appliedOnce = regexp.MustCompile(`fluxcd\.io/(ssa:(?i:IfNotPresent|Ignore)|reconcile:disabled)`)
	// recreated matches the annotations with which Helm and Argo CD replace an object instead of patching it.
	recreated = regexp.MustCompile(`(pre|post)-upgrade|argocd\.argoproj\.io/hook:|Replace=true`)
)

// warnAboutBlankKeys reports the Secrets whose manifests would overwrite the unseal keys that are stored in them later.
func (b *builder) warnAboutBlankKeys(ctx context.Context, set *manifest.Set, traits target.Traits) {
	unsealers := b.subject.start.ReadUnsealers(ctx, b.target, traits)
	for _, o := range set.Objects {
		annotations := fmt.Sprint(o.GetAnnotations())
		if o.GetKind() != "Secret" || b.subject.store.owner.hides(o) || appliedOnce.MatchString(annotations) {
			continue
		}
		secret := podspec.Object{Kind: podspec.Secret, Namespace: cmp.Or(o.GetNamespace(), b.target.Namespace), Name: o.GetName()}
		values, substituted := secretValues(o.Unstructured)
		bare := len(values) == 0
		if bare && recreated.MatchString(annotations) { // a patch would keep the entries that were added
			values[o.GetName()[strings.LastIndex(o.GetName(), "-")+1:]] = nil // only its name, such as vault-keys, shows its use
		}
		blank := unsealers.BlankEntries(secret, values)
		if substituted || len(blank) == 0 {
			continue
		}
		problem := "has no unseal key in " + english.ListFirst(blank, 5)
		if bare {
			problem = "is empty, and is replaced instead of patched"
		}
		b.Findings = append(b.Findings, Finding{
			Check: "OPS-19", Severity: Warning, Location: locationOf(o, o.Line),
			WarningCause: nextstart.BlankKeys.ID, Fix: nextstart.BlankKeys.Fix,
			Message: plain(fmt.Sprintf("%s %s, so applying the manifests again overwrites the keys that were stored there, "+
				"and Vault can no longer be unsealed", secret, problem)),
		})
	}
}

// warnAboutCertificates reports the certificates in Vault's Secrets and ConfigMaps that expire soon. It only warns,
// because an issuer may have replaced them in the cluster.
func (b *builder) warnAboutCertificates(set *manifest.Set) {
	for _, o := range set.Objects {
		if b.subject.store.owner.disowns(o) {
			continue
		}
		files := map[string][]byte{}
		switch o.GetKind() {
		case "Secret":
			files, _ = secretValues(o.Unstructured)
		case "ConfigMap":
			data, _ := o.Object["data"].(map[string]any)
			for key, text := range data {
				files[key] = fmt.Append(nil, text)
			}
		}
		name := o.GetKind() + " " + cmp.Or(o.GetNamespace(), b.target.Namespace) + "/" + o.GetName()
		for _, c := range expiry.InFiles(name, files) {
			c.Manual = !expiry.Managed(o.Unstructured)
			for _, warning := range c.Evaluate(b.judged.Ended).Warnings {
				b.Findings = append(b.Findings, Finding{
					Check: "OPS-22", Severity: Warning, Location: b.locate(c.Place, nil),
					WarningCause: "certificate-expires", Message: plain(warning),
				})
			}
		}
	}
}
