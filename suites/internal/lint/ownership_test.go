package lint

import (
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

// otherApplications have a defect each.
var otherApplications = map[string]string{
	"placeholder as a name": "{apiVersion: v1, kind: Namespace, metadata: {name: '${prefix}grafana'}}",
	"invalid Namespace":     "{apiVersion: v1, kind: Namespace, metadata: {name: Grafana, label: {}}}",
	"invalid name":          "{apiVersion: v1, kind: Service, metadata: {name: NAME}, spec: {selector: {app: web}}}",
	"unknown field":         "{apiVersion: v1, kind: ConfigMap, metadata: {name: web, namespace: vault}, date: {}}",
	"wrong type":            "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: two}}",
	"a similar name":        "{apiVersion: apps/v1, kind: Deployment, metadata: {name: vaultwarden}, spec: {replicas: two}}",
	"removed version":       "{apiVersion: policy/v1beta1, kind: PodDisruptionBudget, metadata: {name: web, namespace: web}}",
	"repeated key":          "{apiVersion: v1, kind: ConfigMap, metadata: {name: web, namespace: web}, data: {a: b, a: c}}",
	"repeated object": "{apiVersion: v1, kind: Secret, metadata: {name: web}, type: a}\n---\n" +
		"{apiVersion: v1, kind: Secret, metadata: {name: web}, type: b}",
}

// withFile adds the objects of another file.
func withFile(t *testing.T, set *manifest.Set, name, text string) *manifest.Set {
	t.Helper()
	other, err := manifest.Parse(name, []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	set.Objects = append(set.Objects, other.Objects...)
	return set
}

func TestOtherApplicationsCauseNoFinding(t *testing.T) {
	cases := map[string]workloadCase{}
	for name, object := range otherApplications {
		cases[name] = workloadCase{edits: withObjects(object)}
	}
	runWorkloadCases(t, cases)
}

func TestAPlaceholderInTheInjectorHidesNoFindingOfVault(t *testing.T) {
	const injector = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: vault-agent-injector}, spec: {replicas: '${n}'}}"
	even := []string{"replicas: 3", "replicas: 4"}
	alone := run(t, edited(t, even...), Options{}).check("OPS-10")
	withInjector := run(t, edited(t, append(withObjects(injector), even...)...), Options{}).check("OPS-10")
	NewWithT(t).Expect(withInjector.Status).To(And(Equal(alone.Status), Not(Equal(NotChecked))))
}

func TestVaultsObjectsNeedNotHaveItsName(t *testing.T) {
	runWorkloadCases(t, map[string]workloadCase{
		"policy for all pods": {withObjects("{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny}, spec: {podSelecter: {}}}"), inputID, "podSelecter"},
		"mounted ConfigMap":   {[]string{"{name: vault-config}\ndata", "{name: config, label: {}}\ndata", "{name: vault-config}", "{name: config}"}, inputID, "metadata.label"},
		"its Namespace":       {[]string{"  labels: {pod-security", "  label: {}\n  labels: {pod-security"}, inputID, "metadata.label"},
	})
}

func TestObjectWithoutANamespaceBelongsToTheApplicationInItsDirectory(t *testing.T) {
	const (
		open = "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: all}, spec: {podSelector: {}, ingress: [{}]}}"
		web  = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}}"
	)
	for file, want := range map[string]Status{"web/policy.yaml": Passed, "web/net/policy.yaml": Passed, "net/policy.yaml": Failed, "policy.yaml": Failed} {
		set := withFile(t, withFile(t, parse(t, validManifests), "web/app.yaml", web), file, open)
		result, err := Run(t.Context(), set, Options{})
		g := NewWithT(t)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(result.Verdict).To(Equal(want), file)
		if want == Passed {
			wantNote(t, result, "such as NetworkPolicy all at "+file)
		}
	}
}

func TestOnlyACNIPolicyForVaultReplacesItsNetworkPolicy(t *testing.T) {
	noPolicy := []string{"kind: NetworkPolicy\nmetadata: {name: vault}", "kind: NetworkPolicy\nmetadata: {name: vault, namespace: old}"}
	for object, want := range map[string]Status{
		"cilium.io/v2, kind: CiliumNetworkPolicy, spec: {endpointSelector: {matchLabels: {'k8s:app': vault}}}":    NotChecked,
		"cilium.io/v2, kind: CiliumClusterwideNetworkPolicy, spec: {endpointSelector: {}}":                        NotChecked,
		"cilium.io/v2, kind: CiliumClusterwideNetworkPolicy, spec: {endpointSelector: {matchLabels: {app: web}}}": Failed,
		"projectcalico.org/v3, kind: GlobalNetworkPolicy":                                                         NotChecked,
		"projectcalico.org/v3, kind: IPPool":                                                                      Failed,
	} {
		result := run(t, edited(t, append(withObjects("{metadata: {name: a}, apiVersion: "+object+"}"), noPolicy...)...), Options{})
		NewWithT(t).Expect(result.check("ISO-05").Status).To(Equal(want), object)
	}
}

func TestOtherApplicationsWithholdNoFix(t *testing.T) {
	others := "{apiVersion: external-secrets.io/v1, kind: SecretStore, metadata: {name: store, namespace: web}, " +
		"spec: {provider: {vault: {server: 'http://vault-active.vault.svc:8200'}}}}"
	for _, object := range otherApplications {
		others += strings.Repeat("\n---\n"+object, 3)
	}
	set := withFile(t, parse(t, asChart(t, withoutTLS())), "others.yaml", others)
	set.Render = func(manifest.Object) ([]manifest.Object, error) {
		return withFile(t, parse(t, asChart(t)), "others.yaml", others).Objects, nil
	}
	result, err := Run(t.Context(), set, Options{})
	g := NewWithT(t)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(slices.DeleteFunc(result.Notes, func(note string) bool { return !strings.HasPrefix(note, "No values") })).To(BeEmpty())
	g.Expect(result.FixValues).To(HavePrefix("# Change this client at the same time. SecretStore web/store:"))
	g.Expect(result.FixValues).To(ContainSubstring("tlsDisable: false"))
}
