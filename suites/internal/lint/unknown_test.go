package lint

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

const fluxSubstitutes = "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: apps, namespace: flux-system}, " +
	"spec: {postBuild: {substituteFrom: [{kind: ConfigMap, name: settings}]}}}"

func TestNoValueThatIsSubstitutedLaterCausesAFinding(t *testing.T) {
	testprogram.Integration(t)
	value := regexp.MustCompile(`([\w./-]+)(?:: | += )("[^"\n]*"|[\w/][\w./:-]*)`)
	for _, at := range value.FindAllStringSubmatchIndex(validManifests, -1) {
		key, line := validManifests[at[2]:at[3]], 1+strings.Count(validManifests[:at[0]], "\n")
		if key == "apiVersion" || key == "kind" || key == "name" { // a name has its placeholder in each reference too
			continue
		}
		t.Run(fmt.Sprint(line, " ", key), func(t *testing.T) {
			t.Parallel()
			text := validManifests[:at[4]] + `"${later}"` + validManifests[at[5]:]
			if findings := run(t, text, Options{}).Findings; len(findings) > 0 {
				t.Errorf("got:%s", describe(findings))
			}
		})
	}
}

func TestPlaceholders(t *testing.T) {
	and := slices.Concat[[]string]
	flux := withObjects(fluxSubstitutes)
	runWorkloadCases(t, map[string]workloadCase{
		"part of a setting":     {edits: addSetting(`api_addr = "https://vault.${domain}"`)},
		"capitals with Flux":    {edits: and(flux, addSetting(`api_addr = "https://vault.${DOMAIN}"`))},
		"capitals without Flux": {addSetting(`api_addr = "https://vault.${DOMAIN}"`), "OPS-18", "does not expand ${DOMAIN}"},
		"variable of the pod":   {and(flux, addSetting(`cluster_name = "${GOOGLE_PROJECT}"`)), "OPS-18", "does not expand"},
		"escaped":               {and(flux, addSetting(`cluster_name = "$${name}"`)), "OPS-18", "does not expand"},
		"part of a variable":    {edits: []string{"https://$(VAULT_K8S_POD_NAME).vault-internal:8200", "https://vault.${DOMAIN}"}},
		"without quotes":        {edits: and(addSetting("ui = ${ui}"), addListener("tls_disable = ${plain}"))},
		"entire stanza":         {edits: withSeal("${seal}")},
		"Argo CD plugin":        {edits: []string{"storage: 10Gi", "storage: '<path:kv/data/vault#size>'"}},
		"default":               {[]string{"memory: 512Mi}, limits: {memory: 512Mi", "memory: 64Mi}, limits: {memory: '${limit:=64Mi}'"}, "OPS-34", "64Mi"},
		"defect next to one":    {and(addSetting(`api_addr = "https://${host}"`), addSetting(`max_lease_ttl = "week"`)), "OPS-18", "week"},
	})
}

func TestPlaceholderInEveryName(t *testing.T) {
	names := regexp.MustCompile(`(?m)(name: |Name: |app: |//|\.|\[|, )vault(-[\w]+|}|$)`)
	text := names.ReplaceAllString(validManifests, "$1$${prefix}vault$2")
	text = regexp.MustCompile(`([ \[])(\$\{prefix\}[\w-]+)`).ReplaceAllString(text, `$1"$2"`)
	text = strings.NewReplacer(`"${prefix}vault-active": `, "vault-active: ", "namespace: vault", "namespace: ${prefix}vault",
		`- name: "${prefix}vault"`, "- name: vault", "{app: vault,", `{app: "${prefix}vault",`).Replace(text)
	if findings := run(t, text, Options{}).Findings; len(findings) > 0 {
		t.Errorf("got:%s", describe(findings))
	}
}

func TestPlaceholderInTheNamespaceHidesNoDefect(t *testing.T) {
	testprogram.Integration(t)
	namespace := []string{"  name: vault\n  labels", "  name: ${prefix}vault\n  labels", "  namespace: vault", "  namespace: ${prefix}vault"}
	g := NewWithT(t)
	g.Expect(run(t, edited(t, namespace...), Options{}).Findings).To(BeEmpty())
	for _, d := range defects {
		if text := edited(t, d.edits...); strings.Count(text, "namespace") == strings.Count(validManifests, "namespace") {
			result := run(t, strings.NewReplacer(namespace...).Replace(text), Options{})
			g.Expect(result.Findings).To(ContainElement(HaveField("Check", d.check)), d.at)
		}
	}
}

func TestUnknownValueIsNamedAndPassesNoCheck(t *testing.T) {
	result := run(t, edited(t, "maxUnavailable: 1", "maxUnavailable: ${budget}", "10Gi", "'${size:=hunter2}'"), Options{})
	wantNote(t, result, "Not checked: what depends on ${budget}, ${size}.")
	NewWithT(t).Expect(result.check("ISO-09").Status).To(Equal(Partial))
}

func TestFixOverwritesNoPlaceholder(t *testing.T) {
	for _, edits := range [][]string{
		append(withoutTLS(), withSeal("${seal}")...),
		{"runAsUser: 100", "runAsUser: '${uid}'", "drop: [ALL]", "add: [IPC_LOCK]"},
	} {
		result := run(t, asChart(t, edits), Options{})
		wantNote(t, result, "they would overwrite a placeholder")
		NewWithT(t).Expect(result.FixValues).To(BeEmpty())
	}
}

func TestClusterObjectsMayBeDefinedElsewhere(t *testing.T) {
	class := withObjects("{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: nfs}, provisioner: example.com/nfs}")
	runWorkloadCases(t, map[string]workloadCase{
		"default StorageClass": {edits: class},
		"named StorageClass":   {edits: append([]string{"accessModes:", "storageClassName: fast, accessModes:"}, class...)},
		"other cluster objects": {edits: slices.Concat(withPodField("priorityClassName: high"), withPodField("runtimeClassName: gvisor"), withObjects(
			"{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: low}, value: 1}",
			"{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: kata}, handler: kata}",
			"{apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: other}, spec: {controller: example.com/other}}",
		))},
	})
}

func TestObjectElsewhereInTheRepositoryMakesAFindingUnknown(t *testing.T) {
	for kind, id := range map[string]string{"NetworkPolicy": "ISO-05", "PodDisruptionBudget": "ISO-09"} {
		for _, namespace := range []string{"vault", "web"} {
			g, set := NewWithT(t), parse(t, validManifests)
			i := slices.IndexFunc(set.Objects, func(o manifest.Object) bool { return o.GetKind() == kind })
			set.Elsewhere = []manifest.Object{set.Objects[i]}
			set.Elsewhere[0].File = "other/policy.yaml"
			set.Elsewhere[0].SetNamespace(namespace)
			set.Objects = slices.Delete(set.Objects, i, i+1)
			result, err := Run(t.Context(), set, Options{})
			g.Expect(err).NotTo(HaveOccurred())
			if namespace == "web" {
				g.Expect(result.check(id).Status).To(Equal(Failed))
				continue
			}
			g.Expect(result.Findings).To(BeEmpty())
			g.Expect(result.check(id).Status).To(Equal(NotChecked))
			wantNote(t, result, "not part of the input, in other/policy.yaml")
		}
	}
}
