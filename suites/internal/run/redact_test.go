package run

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// The run does not know the secrets of a Vault without a key store.
func TestBundleRedactsUnknownSecretsByPattern(t *testing.T) {
	const secret, named = "pYz0gC3sMadeUpForThisTest0123456789abcdefgh=", "0ShareThatTheRunWasToldOf0"
	scanner, err := leak.New(leak.Needle{Name: "unseal-share-0", Value: []byte(named)})
	if err != nil {
		t.Fatal(err)
	}
	b := &bundler{dir: t.TempDir(), scanner: scanner}
	for name, text := range map[string]string{
		"dev mode":          "Unseal Key: %\nRoot Token: %\nkept",
		"init":              "Unseal Key 1: %\nUnseal Key 12: %\n\nInitial Root Token: %\nkept",
		"a seal's init":     "Recovery Key 1: %\nkept",
		"JSON":              "2026-12-01T10:00:00Z {\n2026-12-01T10:00:00Z   \"unseal_keys_b64\": [\n2026-12-01T10:00:00Z     \"%\",\n2026-12-01T10:00:00Z     \"%\"\n2026-12-01T10:00:00Z   ],\n\"root_token\": \"%\"} kept",
		"the API":           `{"keys":["%","%"],"keys_base64":["%"],"recovery_keys":null,"root_token":"%"} kept`,
		"JSON in a message": `{"msg":"{\"recovery_keys_hex\": [\"%\"], \"root_token\": \"%\"} kept"}`,
		"YAML":              "2026-12-01T10:00:00Z unseal_keys_b64:\n2026-12-01T10:00:00Z - %\n2026-12-01T10:00:00Z - %\n2026-12-01T10:00:00Z unseal_shares: kept",
		"a message":         `msg="Unseal Key 1: %\nUnseal Key 2: %\nkept"`,
		"a shell's trace":   "+ AWS_SECRET_ACCESS_KEY=% VAULT_TOKEN=% PGPASSWORD=% vault server -dev -dev-root-token-id=% kept",
		"a token":           "msg=\"it is\\nhvs.CAESIJ%\" kept",
		"one with a part of a secret that was named": "hvs.CAESIJ0123456789abcdef" + named[3:20] + "% kept",
	} {
		b.write(name, []byte(strings.ReplaceAll(text, "%", secret)))
		got, err := os.ReadFile(filepath.Join(b.dir, name))
		if err != nil || strings.Contains(string(got), secret[:20]) || !strings.Contains(string(got), "kept") {
			t.Errorf("%s: the bundle holds %q (%v)", name, got, err)
		}
	}
	variables := []corev1.EnvVar{{Name: "AWS_SECRET_ACCESS_KEY", Value: secret}, {Name: "POD", ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.name"}}}}
	pod := &corev1.Pod{
		Name: "vault-0", Namespace: "vault", Annotations: map[string]string{corev1.LastAppliedConfigAnnotation: secret, "team": "shop"},
		Spec: corev1.PodSpec{
			InitContainers: []corev1.Container{{Name: "init", Env: variables}}, Containers: []corev1.Container{{Name: "vault", Env: variables}},
			EphemeralContainers: []corev1.EphemeralContainer{{Name: "debug", Env: variables}},
		},
	}
	b.pod(t.Context(), &target.Target{Client: fake.NewClientset(), Namespace: "vault"}, pod)
	got, err := os.ReadFile(filepath.Join(b.dir, "vault-0.yaml"))
	if err != nil || strings.Contains(string(got), secret) {
		t.Errorf("the bundle holds (%v)\n%s", err, got)
	}
	for _, kept := range []string{"AWS_SECRET_ACCESS_KEY", "fieldPath: metadata.name", "team: shop"} {
		if !strings.Contains(string(got), kept) {
			t.Errorf("the pod lacks %s:\n%s", kept, got)
		}
	}
	if pod.Spec.Containers[0].Env[0].Value != secret {
		t.Error("the pod itself was changed, which others may still read")
	}
}
