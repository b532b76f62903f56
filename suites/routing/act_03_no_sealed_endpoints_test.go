package routing

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func service(name string, publish bool) corev1.Service {
	return corev1.Service{Name: name, Spec: corev1.ServiceSpec{PublishNotReadyAddresses: publish}}
}

// podService returns a per-pod Service like those of bank-vaults.
func podService(name string, publish bool) corev1.Service {
	s := service(name, publish)
	s.Spec.Selector = map[string]string{"vault_cr": "vault", appsv1.StatefulSetPodNameLabel: name}
	return s
}

func TestPublishing(t *testing.T) {
	for name, c := range map[string]struct {
		services []corev1.Service
		headless string
		want     string
	}{
		"right":            {[]corev1.Service{service("vault-active", false), service("vault-internal", true)}, "vault-internal", ""},
		"client publishes": {[]corev1.Service{service("vault-active", true), service("vault-internal", true)}, "vault-internal", "Service vault-active has publishNotReadyAddresses=true"},
		"peers hidden":     {[]corev1.Service{service("vault-active", false), service("vault-internal", false)}, "vault-internal", "headless Service vault-internal has publishNotReadyAddresses=false"},
		"no headless":      {[]corev1.Service{service("vault-active", false)}, "", "no headless Service"},
		"one for each pod": {[]corev1.Service{service("vault-active", false), podService("vault-0", true), podService("vault-1", true)}, "", ""},
		"a pod has none":   {[]corev1.Service{service("vault-active", false), podService("vault-0", true)}, "", "selects only pod vault-1"},
		"a pod is hidden":  {[]corev1.Service{service("vault-active", false), podService("vault-0", false), podService("vault-1", true)}, "", "selects only pod vault-0"},
		"client gone":      {[]corev1.Service{service("vault-internal", true)}, "vault-internal", "Service vault-active no longer exists"},
	} {
		vault := &target.Target{StatefulSet: "vault", Replicas: 2, ClientServices: []string{"vault-active"}, HeadlessService: c.headless}
		err := mismatch(t, c.services, publishNotReadyOnlyToPeers(vault, true, false, usualFix))
		testutil.WantError(t, name, err, c.want)
	}
	if err := mismatch(t, []corev1.Service{}, publishNotReadyOnlyToPeers(&target.Target{}, true, false, usualFix)); err == nil {
		t.Error("no Service at all passes")
	}
}

// HashiCorp's chart deliberately exposes sealed pods through the UI Service, so that operators can unseal them.
func TestUIServiceMayPublishSealedPods(t *testing.T) {
	ui := service("vault-ui", true)
	ui.Labels = map[string]string{target.NameLabel: "vault-ui"}
	all := []corev1.Service{service("vault-active", false), ui, service("vault-internal", true)}
	vault := &target.Target{ClientServices: []string{"vault-active", "vault-ui"}, HeadlessService: "vault-internal"}
	if err := mismatch(t, all, publishNotReadyOnlyToPeers(vault, true, false, usualFix)); err != nil {
		t.Errorf("with a separate client Service: %v", err)
	}
	vault.ClientServices = []string{"vault-ui"}
	if err := mismatch(t, all, publishNotReadyOnlyToPeers(vault, true, false, usualFix)); err == nil || !strings.Contains(err.Error(), "vault-ui has publishNotReadyAddresses=true") {
		t.Errorf("as the only one, which clients have to use: %v", err)
	}
	plain := service("vault-ui", true)
	vault.ClientServices = []string{"vault-active", "vault-ui"}
	if err := mismatch(t, []corev1.Service{all[0], plain, all[2]}, publishNotReadyOnlyToPeers(vault, true, false, usualFix)); err == nil {
		t.Error("a Service that is for browsers by its name alone passes")
	}
}

// If a sealed pod passes its readiness probe, every Service that does not select on the active label routes to it.
func TestOnlyUnsealed(t *testing.T) {
	spec := func(path string) corev1.PodSpec {
		return corev1.PodSpec{Containers: []corev1.Container{{Name: "vault", ReadinessProbe: &corev1.Probe{
			HTTPGet: &corev1.HTTPGetAction{Path: path},
		}}}}
	}
	const sound, lenient = "/v1/sys/health?standbyok=true", "/v1/sys/health?standbyok=true&sealedcode=204"
	active, all := service("vault-active", false), service("vault", false)
	active.Spec.Selector = map[string]string{"component": "server", target.ActiveLabel: "true"}
	vault := &target.Target{Container: "vault", ClientServices: []string{"vault", "vault-active"}}
	for name, c := range map[string]struct {
		services []corev1.Service
		path     string
		want     string
	}{
		"a sound probe":        {[]corev1.Service{active, all}, sound, ""},
		"the active pod alone": {[]corev1.Service{active}, lenient, ""},
		"all pods":             {[]corev1.Service{active, all}, lenient, "sealedcode=204: Service vault routes clients to it"},
		"an unknown path":      {[]corev1.Service{active, all}, "/ready", "Service vault routes clients to every Ready pod, and cannot determine whether the readiness probe passes while Vault is sealed"},
		"the same, unused":     {[]corev1.Service{active}, "/ready", ""},
	} {
		err := mismatch(t, c.services, excludeSealedPods(spec(c.path), vault, target.ActiveLabel, usualFix))
		testutil.WantError(t, name, err, c.want)
	}
}

func usualFix(cause conformance.Cause, _ ...string) conformance.Cause { return cause }
