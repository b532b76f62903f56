package shape

import (
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/hcl"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"mvdan.cc/sh/v3/syntax"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func rendered(t *testing.T, s Shape) manifests {
	t.Helper()
	s.Name, s.Image = "test", "hashicorp/vault:2.0.1"
	m, err := s.render()
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestRender(t *testing.T) {
	for name, c := range map[string]struct {
		shape         Shape
		want, without []string
	}{
		"transit seal and Ingress": {
			Shape{Replicas: 3, Storage: Raft, Unsealer: Transit, Ingress: true},
			[]string{"transit.shape-test-helpers.svc", "retry_join", "service_registration", "OnDelete", "maxUnavailable: 1", "requiredDuringScheduling", "kind: Ingress"},
			[]string{"performance_multiplier", "node_id", keysSecret, "tls_cert_file"},
		},
		"awskms seal": {
			Shape{Replicas: 3, Storage: Raft, Unsealer: AWSKMS},
			[]string{"kms.shape-test-helpers.svc", kmsKeyID, "AWS_EC2_METADATA_DISABLED"}, []string{keysSecret, "transit"},
		},
		"manual":    {Shape{Replicas: 3, Storage: Raft, Unsealer: Manual, ManualJoin: true}, []string{"tls_disable"}, []string{"retry_join", "seal"}},
		"CronJob":   {Shape{Replicas: 3, Storage: Raft, Unsealer: CronJob}, []string{"kind: CronJob", keysSecret}, []string{"postStart"}},
		"postStart": {Shape{Replicas: 3, Storage: Raft, Unsealer: PostStart}, []string{"postStart", keysSecret}, []string{"CronJob"}},
		"five pods with TLS": {
			Shape{Replicas: 5, Storage: Raft, Unsealer: Sidecar, TLS: true, LoopbackListener: true, InitConfig: true},
			[]string{"https://vault-4.vault-internal", "127.0.0.1:8100", "initContainers", "maxUnavailable: 2", "preferredDuringScheduling"},
			[]string{"requiredDuringScheduling"},
		},
		"Deployment": {
			Shape{Replicas: 1, Storage: File, Unsealer: Transit, Deployment: true},
			[]string{"Recreate", "claimName"}, []string{"StatefulSet", "PodDisruptionBudget", "vault-active"},
		},
		"external storage": {
			Shape{Replicas: 3, Storage: PostgreSQL, Unsealer: Transit, SealFromEnv: true, NoRegistration: true},
			[]string{"ha_enabled", "VAULT_SEAL_TYPE"}, []string{"key_name", "service_registration", "volumeClaimTemplates"},
		},
		"operator": {Shape{Replicas: 3, Storage: Raft, Unsealer: Sidecar, TLS: true, Operator: true}, []string{"RollingUpdate", "bank-vaults"}, []string{"tls_disable"}},
	} {
		t.Run(name, func(t *testing.T) {
			m := rendered(t, c.shape)
			text, err := m.vault.YAML()
			if err != nil {
				t.Fatal(err)
			}
			for _, word := range slices.Concat(c.want, c.without) {
				if got, want := strings.Contains(string(text), word), slices.Contains(c.want, word); got != want {
					t.Errorf("the manifests contain %q: %t, want %t", word, got, want)
				}
			}
			for _, object := range slices.Concat(m.cluster, m.helpers, m.vault) {
				if kube.Managed(object) != (object.GetNamespace() == "") {
					t.Errorf("%s: exactly the cluster-scoped objects must have vaultproof's label", kube.String(object))
				}
				if typed, err := scheme.Scheme.New(object.GroupVersionKind()); err == nil {
					if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(object.Object, typed, true); err != nil {
						t.Errorf("%s: %v", kube.String(object), err)
					}
				}
			}
			config, _, _ := unstructured.NestedString(m.vault.Find("ConfigMap", "vault-config").Object, "data", "extraconfig-from-values.hcl")
			if _, err := hcl.Parse(config); err != nil || config == "" {
				t.Errorf("invalid configuration: %v\n%s", err, config)
			}
			script, err := execute("unseal.sh", values{Shape: c.shape, KeysPath: keysPath})
			if err == nil {
				_, err = syntax.NewParser(syntax.Variant(syntax.LangPOSIX)).Parse(strings.NewReader(script), "unseal.sh")
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
}

func TestActiveSelectsStandbys(t *testing.T) {
	for _, defect := range []bool{false, true} {
		m := rendered(t, Shape{Replicas: 3, Storage: Raft, Unsealer: Sidecar, ActiveSelectsStandbys: defect})
		selector, _, _ := unstructured.NestedStringMap(m.vault.Find("Service", "vault-active").Object, "spec", "selector")
		if (selector["vault-active"] == "true") == defect {
			t.Errorf("ActiveSelectsStandbys=%t: the selector is %v", defect, selector)
		}
	}
}

func TestWrongKey(t *testing.T) {
	for wrong, first := range map[bool]string{false: "AAAA", true: "AQAA"} {
		v := Vault{Shape: Shape{WrongKey: wrong}, Keys: []string{"AAAA", "BBBB", "CCCC", "DDDD", "EEEE"}}
		keys, err := v.unsealerKeys()
		if err != nil || !slices.Equal(keys, []string{first, "BBBB", "CCCC"}) || v.Keys[0] != "AAAA" {
			t.Errorf("WrongKey=%t: the unsealer has %v, Vault has %v, error %v", wrong, keys, v.Keys, err)
		}
	}
}
