package ops

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestIsAddress(t *testing.T) {
	for value, want := range map[string]string{
		"https://vault-0.vault-internal:8200": "", "http://10.0.0.1:8200": "", "https://[fd00::1]:8200": "", "https://vault.example.org": "",
		"": "", "https://{{ GetPrivateIP }}:8200": "", "https://${.Env.POD_NAME}:8200": "",
		"https://fd00::1:8200":         "no brackets",
		"https://$(POD_IP):8200":       "$(POD_IP) is not expanded",
		"vault-0.vault-internal:8200":  "does not start with https://",
		"https://:8200":                "no host",
		"https://vault-0:":             "port is empty",
		"https://vault 0:8200":         "not a valid URL",
		"tcp://vault-0.internal:8200/": "does not start with https://",
	} {
		err := isAddress(value)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %v, want %q", value, err, want)
		}
	}
}

// The official chart uses https://$(POD_IP):8200 for both IPv4 and IPv6.
func TestVariableExpansion(t *testing.T) {
	from := func(name, field string) corev1.EnvVar {
		return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: field}}}
	}
	spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "vault", Env: []corev1.EnvVar{
		{Name: "EARLY", Value: "$(POD_IP)"}, from("POD_IP", "status.podIP"), from("HOSTNAME", "metadata.name"),
		{Name: "SECRET", ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{}}},
		{Name: "VAULT_API_ADDR", Value: "https://$(POD_IP):8200"}, {Name: "VAULT_CLUSTER_ADDR", Value: "https://$(HOSTNAME).vault-internal:8201"},
		{Name: "PRICE", Value: "$$(POD_IP)"}, {Name: "HIDDEN", Value: "https://$(SECRET)"},
	}}}}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "vault-2"}, Status: corev1.PodStatus{PodIP: "fd00::1"}}
	got := variables(spec, "vault", pod)
	for name, want := range map[string]string{
		"VAULT_API_ADDR": "https://fd00::1:8200", "VAULT_CLUSTER_ADDR": "https://vault-2.vault-internal:8201", "EARLY": "$(POD_IP)", "PRICE": "$(POD_IP)",
	} {
		if got[name] != want {
			t.Errorf("%s is %q, want %q", name, got[name], want)
		}
	}
	for _, name := range []string{"SECRET", "HIDDEN"} {
		if value, known := got[name]; known {
			t.Errorf("%s was expanded to %q, though it comes from a Secret", name, value)
		}
	}
	if err := isAddress(got["VAULT_API_ADDR"]); err == nil || !strings.Contains(err.Error(), "no brackets") {
		t.Errorf("the address in an IPv6 cluster: %v", err)
	}
}
