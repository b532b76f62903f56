package rollout

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
)

const oldImage, newImage = "hashicorp/vault:1.21.4", "hashicorp/vault:2.0.1"

func statefulSet(image string, strategy appsv1.StatefulSetUpdateStrategyType) *appsv1.StatefulSet {
	s := &appsv1.StatefulSet{Namespace: "keeper", Name: "safe"}
	s.Spec.UpdateStrategy.Type = strategy
	s.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault", Image: image}}
	return s
}

// serving is a Kubernetes API that has these responses, by path and query, and forbids all other requests.
func serving(t *testing.T, responses map[string]string) dynamic.Interface {
	t.Helper()
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, found := responses[r.URL.RequestURI()]
		if !found {
			http.Error(w, "forbidden", http.StatusForbidden)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprint(w, body)
	}))
	t.Cleanup(api.Close)
	client, err := dynamic.NewForConfig(&rest.Config{Host: api.URL})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func application(statefulSet, automated string) map[string]string {
	return map[string]string{"/apis/argoproj.io/v1alpha1/applications?fieldSelector=metadata.name%3Dsecrets": fmt.Sprintf(
		`{"apiVersion":"argoproj.io/v1alpha1","kind":"ApplicationList","items":[{"apiVersion":"argoproj.io/v1alpha1","kind":"Application",
		"spec":{"syncPolicy":{"automated":%s}},"status":{"resources":[{"kind":"StatefulSet","namespace":"keeper","name":%q}]}}]}`, automated, statefulSet)}
}

func TestFindOwner(t *testing.T) {
	type marks = map[string]string
	kustomization := func(spec string) marks {
		return marks{"/apis/kustomize.toolkit.fluxcd.io/v1/namespaces/flux/kustomizations/apps": `{"apiVersion":"kustomize.toolkit.fluxcd.io/v1","kind":"Kustomization","spec":` + spec + `}`}
	}
	release := func(spec string) marks {
		return marks{"/apis/helm.toolkit.fluxcd.io/v2/namespaces/flux/helmreleases/apps": `{"apiVersion":"helm.toolkit.fluxcd.io/v2","kind":"HelmRelease","spec":` + spec + `}`}
	}
	var (
		tracked     = metav1.ObjectMeta{Annotations: marks{argoTrackingID: "team_secrets:apps/StatefulSet:keeper/safe"}, Labels: marks{"app.kubernetes.io/managed-by": "Helm"}}
		byLabel     = metav1.ObjectMeta{Labels: marks{instanceLabel: "secrets"}, ManagedFields: []metav1.ManagedFieldsEntry{{Manager: "argocd-controller"}}}
		kustomized  = metav1.ObjectMeta{Labels: marks{fluxKustomize + "/name": "apps", fluxKustomize + "/namespace": "flux"}}
		optedOut    = metav1.ObjectMeta{Labels: kustomized.Labels, Annotations: marks{fluxKustomize + "/reconcile": "disabled"}}
		released    = metav1.ObjectMeta{Labels: marks{fluxHelm + "/name": "apps", fluxHelm + "/namespace": "flux", "app.kubernetes.io/managed-by": "Helm"}}
		migrated    = metav1.ObjectMeta{Labels: kustomized.Labels, Annotations: tracked.Annotations}
		controlled  = metav1.ObjectMeta{OwnerReferences: []metav1.OwnerReference{{Kind: "Vault", Name: "safe", Controller: new(true)}}, Annotations: tracked.Annotations}
		helmOnly    = metav1.ObjectMeta{Labels: marks{instanceLabel: "secrets"}, Annotations: marks{helmRelease: "secrets\nreboot"}}
		vaultproofs = metav1.ObjectMeta{Labels: marks{"app.kubernetes.io/managed-by": "vaultproof"}}
	)
	helm := func(operation metav1.ManagedFieldsOperationType) metav1.ObjectMeta {
		return metav1.ObjectMeta{Annotations: marks{helmRelease: "secrets"}, ManagedFields: []metav1.ManagedFieldsEntry{
			{Manager: "helm", Operation: operation}, {Manager: "kubectl", Operation: metav1.ManagedFieldsOperationApply},
		}}
	}
	for name, c := range map[string]struct {
		meta       metav1.ObjectMeta
		api        marks
		kind       ownerKind
		name       string
		unverified bool
	}{
		"operator":                  {controlled, nil, controller, "Vault safe", false},
		"Argo CD, self-heal":        {tracked, application("safe", `{"selfHeal":true}`), selfHealing, "Argo CD application secrets", false},
		"Argo CD, label tracking":   {byLabel, application("safe", `{"selfHeal":true}`), selfHealing, "Argo CD application secrets", false},
		"Argo CD, no self-heal":     {tracked, application("safe", `{"prune":true}`), deployer, "Argo CD", false},
		"Argo CD, sync disabled":    {tracked, application("safe", `{"selfHeal":true,"enabled":false}`), deployer, "Argo CD", false},
		"Argo CD, another app":      {tracked, application("other", `{}`), selfHealing, "Argo CD", true},
		"Argo CD, forbidden":        {tracked, nil, selfHealing, "Argo CD", true},
		"Kustomization":             {kustomized, kustomization(`{}`), selfHealing, "Flux Kustomization flux/apps", false},
		"Kustomization, suspended":  {kustomized, kustomization(`{"suspend":true}`), deployer, "Flux", false},
		"Kustomization, opted out":  {optedOut, kustomization(`{}`), deployer, "the tool", false},
		"HelmRelease":               {released, release(`{}`), deployer, "Flux HelmRelease flux/apps", false},
		"HelmRelease, drift":        {released, release(`{"driftDetection":{"mode":"enabled"}}`), selfHealing, "Flux", false},
		"HelmRelease, forbidden":    {released, nil, selfHealing, "Flux", true},
		"migrated from Argo CD":     {migrated, kustomization(`{}`), selfHealing, "Flux", false},
		"Helm, with a line break":   {helmOnly, nil, deployer, "Helm release secrets reboot", false},
		"installed by Helm 3":       {helm(metav1.ManagedFieldsOperationUpdate), nil, deployer, "Helm release secrets", false},
		"installed by Helm 4":       {helm(metav1.ManagedFieldsOperationApply), nil, deployer, "Helm release secrets", false},
		"the stack of this project": {vaultproofs, nil, ownStack, "vaultproof up", false},
	} {
		c.meta.Namespace, c.meta.Name = "keeper", "safe"
		got := findOwner(t.Context(), serving(t, c.api), &appsv1.StatefulSet{ObjectMeta: c.meta})
		if got.kind != c.kind || !strings.Contains(got.name, c.name) || (got.unverified != nil) != c.unverified {
			t.Errorf("%s: got %+v, want kind %d, name %q, unverified %t", name, got, c.kind, c.name, c.unverified)
		}
		warning := got.warning(newImage, oldImage)
		if strings.Contains(warning, "--force-conflicts") != (name == "installed by Helm 4") || (warning == "") != (c.kind == ownStack) {
			t.Errorf("%s: the warning is %q", name, warning)
		}
	}
}
