package ops

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

func TestIsAddress(t *testing.T) {
	for value, want := range map[string]string{
		"https://vault-0.vault-internal:8200": "", "http://10.0.0.1:8200": "", "https://[fd00::1]:8200": "", "https://vault.example.org": "",
		"":                             "",
		"https://fd00::1:8200":         "no brackets",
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
func TestAddressVariables(t *testing.T) {
	from := func(name, field string) corev1.EnvVar {
		return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: field}}}
	}
	pod := corev1.Pod{Name: "vault-2", Status: corev1.PodStatus{PodIP: "fd00::1"}}
	for value, want := range map[string]string{
		"https://$(HOSTNAME).vault-internal:8200": "",
		"https://[$(POD_IP)]:8200":                "",
		"https://{{ GetPrivateIP }}:8200":         "",
		"https://${.Env.POD_NAME}:8200":           "",
		"https://$(UNKNOWN_FIELD)":                "",
		"https://$(POD_IP):8200":                  "no brackets",
		"https://$(LATE):8200":                    "$(LATE) is not expanded",
		"https://$$(POD_IP):8200":                 "$(POD_IP) is not expanded",
		"https://${HOSTNAME}.vault-internal:8200": "nothing expands ${HOSTNAME}",
		"https://$HOSTNAME.vault-internal:8200":   "nothing expands $HOSTNAME",
		"https://POD_IP:8200":                     "nothing expands POD_IP",
		"https://vault.${domain}:8200":            "nothing expands ${domain}",
	} {
		start := &nextstart.Start{Container: "vault", Spec: corev1.PodSpec{Containers: []corev1.Container{{
			Name: "vault", Image: "hashicorp/vault:1.21.4", Env: []corev1.EnvVar{
				from("POD_IP", "status.podIP"), from("HOSTNAME", "metadata.name"), from("UNKNOWN_FIELD", "metadata.labels['zone']"),
				{Name: "VAULT_API_ADDR", Value: value}, {Name: "LATE", Value: "vault"},
			},
		}}}}
		err := checkAddresses(start, []corev1.Pod{pod}, false)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %v, want %q", value, err, want)
		}
	}
}
