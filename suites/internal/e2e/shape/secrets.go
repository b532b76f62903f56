package shape

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	keysSecret          = "vault-keys"
	keyThreshold        = 3 // Vault's default
	certificateLifetime = 365 * 24 * time.Hour
)

func secret(namespace, name string, data map[string]any) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Secret", "metadata": map[string]any{"namespace": namespace, "name": name}, "stringData": data,
	}}
}

// secrets generates the Secrets that the manifests refer to. They are not part of the manifests,
// so that self-heal does not reset the unseal keys.
func (v *Vault) secrets() (kube.Objects, error) {
	var all kube.Objects
	if v.keysInSecret() {
		all = append(all, secret(v.Namespace(), keysSecret, map[string]any{}))
	}
	if v.Unsealer == Transit {
		all = append(all, secret(v.Namespace(), "transit-token", map[string]any{"token": v.TransitToken()}))
	}
	if v.Unsealer == AWSKMS {
		all = append(all, secret(v.HelperNamespace(), "kms-seed", map[string]any{"seed.yaml": kmsSeed()}))
	}
	if v.Storage == PostgreSQL {
		all = append(all, secret(v.Namespace(), "postgres", map[string]any{"url": v.PostgresURL()}))
	}
	ca, err := issuer.NewCA(v.Namespace(), certificateLifetime)
	if err != nil {
		return nil, err
	}
	certificates := map[string][]string{}
	if v.Ingress {
		certificates["vault-ingress-tls"] = []string{v.Host()}
	}
	if v.TLS {
		names := []string{"localhost", "127.0.0.1"}
		for _, service := range []string{"vault", "vault-active", "*.vault-internal"} {
			qualified := service + "." + v.Namespace()
			names = append(names, service, qualified, qualified+".svc", qualified+".svc.cluster.local")
		}
		certificates["vault-tls"] = names
	}
	for name, hosts := range certificates {
		pair, err := ca.Server("vault", hosts, certificateLifetime)
		if err != nil {
			return nil, err
		}
		s := secret(v.Namespace(), name, map[string]any{"tls.crt": string(pair.Cert), "tls.key": string(pair.Key), "ca.crt": string(pair.CA)})
		s.Object["type"] = string(corev1.SecretTypeTLS)
		all = append(all, s)
	}
	return all, nil
}

// unsealerKeys is the content of the unsealer's Secret.
func (v *Vault) unsealerKeys() ([]string, error) {
	keys := slices.Clone(v.Keys[:keyThreshold])
	if v.WrongKey {
		// The key stays well formed, so Vault rejects it only when it combines the keys.
		raw, err := base64.StdEncoding.DecodeString(keys[0])
		if err != nil {
			return nil, fmt.Errorf("decoding an unseal key: %w", err)
		}
		raw[0]++
		keys[0] = base64.StdEncoding.EncodeToString(raw)
	}
	return keys, nil
}

// storeKeys gives the unsealer its keys, and waits until the running pods can read them. It runs after the first
// unseal, which a wrong key would disturb.
func (v *Vault) storeKeys(ctx context.Context) error {
	if !v.keysInSecret() {
		return nil
	}
	keys, err := v.unsealerKeys()
	if err != nil {
		return err
	}
	return retry(ctx, func() error {
		if err := v.FillKeySecret(ctx, keysSecret, keys); err != nil || v.KeysContainer() == "" {
			return err
		}
		pods, err := v.pods(ctx)
		for _, pod := range pods {
			test := kube.Command{Namespace: v.Namespace(), Pod: pod.Name, Container: v.KeysContainer(), Args: []string{"/bin/sh", "-c", "test -s " + keysPath + "/key1"}}
			if err := test.Run(ctx, v.config, v.clientset, io.Discard); err != nil {
				return fmt.Errorf("waiting for the unseal keys in pod %s: %w", pod.Name, err)
			}
		}
		return err
	})
}
