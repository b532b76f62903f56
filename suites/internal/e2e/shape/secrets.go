package shape

import (
	"context"
	"fmt"
	"io"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/fixtures/imitation"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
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
		all = append(all, secret(v.Namespace(), imitation.KeysSecret, map[string]any{}))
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

// storeKeys gives the unsealer its keys, and waits until the running pods can read them.
func (v *Vault) storeKeys(ctx context.Context) error {
	if !v.keysInSecret() {
		return nil
	}
	return kube.Retry{Interval: pollInterval}.Do(ctx, func(ctx context.Context) error {
		if err := v.FillKeySecret(ctx, imitation.KeysSecret, v.Keys[:keyThreshold]); err != nil || v.KeysContainer() == "" {
			return err
		}
		pods, err := v.pods(ctx)
		for _, pod := range pods {
			test := kube.Command{Namespace: v.Namespace(), Pod: pod.Name, Container: v.KeysContainer(), Args: []string{"/bin/sh", "-c", "test -s " + imitation.KeysPath + "/key1"}}
			if err := test.Run(ctx, v.config, v.clientset, io.Discard); err != nil {
				return fmt.Errorf("waiting for the unseal keys in pod %s: %w", pod.Name, err)
			}
		}
		return err
	})
}
