package shape

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	keysSecret          = "vault-keys"
	certificateLifetime = 365 * 24 * time.Hour
)

func secret(namespace, name string, data map[string]string) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, StringData: data}
}

// secrets generates the Secrets that the manifests refer to. They are not part of the manifests,
// so that self-heal does not reset the unseal keys.
func (v *Vault) secrets() ([]*corev1.Secret, error) {
	var all []*corev1.Secret
	if v.keysInSecret() {
		all = append(all, secret(v.Namespace(), keysSecret, nil))
	}
	if v.Unsealer == Transit {
		token := map[string]string{"token": rand.Text()}
		all = append(all, secret(v.Namespace(), "transit-token", token), secret(v.HelperNamespace(), "transit-token", token))
	}
	if v.Unsealer == AWSKMS {
		all = append(all, secret(v.HelperNamespace(), "kms-seed", map[string]string{"seed.yaml": kmsSeed()}))
	}
	if v.Storage == PostgreSQL {
		password := rand.Text()
		url := fmt.Sprintf("postgres://vault:%s@postgres.%s.svc:5432/vault?sslmode=disable", password, v.HelperNamespace())
		all = append(all,
			secret(v.Namespace(), "postgres", map[string]string{"url": url}),
			secret(v.HelperNamespace(), "postgres", map[string]string{"password": password}))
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
		pair, err := v.ca.Server("vault", hosts, certificateLifetime)
		if err != nil {
			return nil, err
		}
		s := secret(v.Namespace(), name, map[string]string{"tls.crt": string(pair.Cert), "tls.key": string(pair.Key), "ca.crt": string(pair.CA)})
		s.Type = corev1.SecretTypeTLS
		all = append(all, s)
	}
	return all, nil
}

func (v *Vault) createSecrets(ctx context.Context) error {
	secrets, err := v.secrets()
	if err != nil {
		return err
	}
	for _, s := range secrets {
		if _, err := v.clientset.CoreV1().Secrets(s.Namespace).Create(ctx, s, metav1.CreateOptions{}); err != nil {
			return fmt.Errorf("creating Secret %s/%s: %w", s.Namespace, s.Name, err)
		}
	}
	return nil
}

// unsealerKeys is the content of the unsealer's Secret.
func (v *Vault) unsealerKeys() (map[string]string, error) {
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
	data := map[string]string{}
	for i, key := range keys {
		data[fmt.Sprint("key", i+1)] = key
	}
	return data, nil
}

// storeKeys gives the unsealer its keys, and waits until the running pods can read them.
func (v *Vault) storeKeys(ctx context.Context) error {
	if !v.keysInSecret() {
		return nil
	}
	data, err := v.unsealerKeys()
	if err != nil {
		return err
	}
	if _, err := v.clientset.CoreV1().Secrets(v.Namespace()).Update(ctx, secret(v.Namespace(), keysSecret, data), metav1.UpdateOptions{}); err != nil {
		return fmt.Errorf("storing the unseal keys: %w", err)
	}
	if v.KeysContainer() == "" {
		return nil
	}
	pods, err := v.pods(ctx)
	if err != nil {
		return err
	}
	for _, pod := range pods {
		if err := retry(ctx, func() error { return v.refreshKeys(ctx, pod.Name) }); err != nil {
			return fmt.Errorf("waiting for the unseal keys in pod %s: %w", pod.Name, err)
		}
	}
	return nil
}

// refreshKeys fails unless the pod has the keys. The kubelet updates a Secret volume about once a
// minute, or immediately when the pod changes.
func (v *Vault) refreshKeys(ctx context.Context, pod string) error {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"keys-updated":%q}}}`, time.Now().Format(time.RFC3339Nano))
	if _, err := v.clientset.CoreV1().Pods(v.Namespace()).Patch(ctx, pod, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
		return err
	}
	test := kube.Command{Namespace: v.Namespace(), Pod: pod, Container: v.KeysContainer(), Args: []string{"/bin/sh", "-c", "test -s " + keysPath + "/key1"}}
	return test.Run(ctx, v.config, v.clientset, io.Discard)
}
