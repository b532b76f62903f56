package target

import (
	"cmp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

func TestServiceWithoutEndpointsIsNotUsed(t *testing.T) {
	const storage, registration = `storage "raft" { path = "/data" }` + "\n", `service_registration "kubernetes" {}`
	labels := map[string]string{NameLabel: "vault", "component": "server"}
	for name, c := range map[string]struct {
		config, label, named string
		readyFor             time.Duration
		others               []string
		want, cause          string
	}{
		"no registration":          {config: storage, others: []string{"admin", "vault", "vault-internal"}, want: "vault", cause: "no service_registration"},
		"another name":             {config: storage, others: []string{"vault-internal", "vault-ui", "api"}, want: "api", cause: "no service_registration"},
		"only a headless Service":  {config: storage, others: []string{"vault-internal"}, want: "vault-internal", cause: "no service_registration"},
		"registration fails":       {config: storage + registration, readyFor: time.Minute, others: []string{"vault"}, want: "vault", cause: "patch pods"},
		"unknown configuration":    {readyFor: time.Minute, others: []string{"vault"}, want: "vault", cause: "no pod has that label"},
		"pod has just started":     {config: storage + registration, others: []string{"vault"}},
		"election":                 {config: storage + registration, label: "false", readyFor: time.Minute, others: []string{"vault"}},
		"sidecar sets the label":   {config: storage, label: "true", others: []string{"vault"}},
		"named in the target file": {config: storage, named: "vault-active", others: []string{"vault"}},
		"no other Service":         {config: storage},
	} {
		pod := &corev1.Pod{Namespace: "vault", Name: "vault-0", Labels: labels}
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(time.Now().Add(-c.readyFor))}}
		if c.label != "" {
			pod.Labels = with(labels, ActiveLabel, c.label)
		}
		spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "vault", Env: []corev1.EnvVar{{Name: "VAULT_LOCAL_CONFIG", Value: c.config}}}}}
		objects := []runtime.Object{pod, vaultSet("vault", "vault", labels, spec)}
		for _, name := range append(c.others, "vault-active") {
			s := serviceOf("vault", name, "10.0.0.1", labels)
			s.Spec.Ports = []corev1.ServicePort{{Port: VaultPort}}
			switch name {
			case "vault-active":
				s.Spec.Selector = with(labels, ActiveLabel, "true")
			case "vault-internal":
				s.Spec.ClusterIP = corev1.ClusterIPNone
			}
			objects = append(objects, s)
		}
		found, err := searched(t, File{Services: FileServices{Active: c.named}, TLS: FileTLS{Plaintext: new(true)}}, objects...)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if want := c.config == storage; found.NoRegistration != want {
			t.Errorf("%s: got NoRegistration %t, want %t", name, found.NoRegistration, want)
		}
		replaced := c.want != ""
		if want := "http://" + cmp.Or(c.want, "vault-active") + ".vault.svc:8200"; found.Address() != want || found.activeRoute == replaced || (found.EmptyService != nil) != replaced {
			t.Errorf("%s: got the address %s and the empty Service %v, want %s", name, found.Address(), found.EmptyService, want)
		}
		if reason := found.Unseen()["service of the active pod"]; !strings.Contains(reason, c.cause) || replaced && !strings.Contains(reason, "uses Service "+c.want+" ") {
			t.Errorf("%s: got the reason %q", name, reason)
		}
	}
}
