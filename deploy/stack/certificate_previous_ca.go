package stack

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// A kubelet can take two minutes to update a Secret volume.
const syncTimeout, syncPoll = 3 * time.Minute, 2 * time.Second

// withoutPreviousCA returns the certificates as they are at the end of a deployment.
func (c certificates) withoutPreviousCA() certificates {
	c.trust, c.server.CA = c.settled, c.settled
	return c
}

// dropPreviousCA ends the trust in a replaced CA, once no pod serves a certificate from it. Until then, whoever has its
// key can impersonate Vault.
func (d *deployment) dropPreviousCA(ctx context.Context, config *rest.Config, tls certificates) error {
	if bytes.Equal(tls.trust, tls.settled) {
		return nil
	}
	slog.Info("waiting until every pod serves a certificate from the new CA", "namespace", d.opts.Namespace)
	vault := ownTarget(config, d.client, d.opts.Namespace, tls.settled)
	retry := kube.Retry{Interval: syncPoll, Timeout: syncTimeout}
	err := retry.Do(ctx, func(ctx context.Context) error {
		err := verifyServed(ctx, vault)
		if err != nil {
			_ = HastenCertificate(ctx, vault) // without it, the kubelets refresh at their normal interval
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("the stack is deployed, but its previous CA is still trusted: deploy again when this is resolved: %w", err)
	}
	objects, err := d.render(ctx, tls.withoutPreviousCA())
	if err != nil {
		return err
	}
	slog.Info("removing the previous CA", "configmap", d.opts.Namespace+"/"+caConfigMap)
	return d.applier.Apply(ctx, slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool {
		return o.GetName() != caConfigMap && o.GetName() != tlsSecret
	}))
}

// verifyServed returns an error unless every pod responds with a certificate from the target's CA.
func verifyServed(ctx context.Context, vault *target.Target) error {
	for i := range Pods {
		pod := fmt.Sprintf("%s-%d", statefulSetName, i)
		client, done, err := vault.Pod(ctx, pod)
		if err != nil {
			return err
		}
		_, err = client.Sys().InitStatusWithContext(ctx)
		done()
		if err != nil {
			return fmt.Errorf("verifying the certificate of pod %s: %w", pod, err)
		}
	}
	return nil
}
