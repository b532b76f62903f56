package shape

import (
	"context"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// publishIngress writes the controller's address to the status of the Ingress, and waits until a
// request through the controller reaches Vault. kind has no load balancer, so the address is the
// cluster IP, which only pods can reach.
func (v *Vault) publishIngress(ctx context.Context) error {
	if !v.Ingress {
		return nil
	}
	service, err := v.clientset.CoreV1().Services(v.HelperNamespace()).Get(ctx, "traefik", metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("reading the Service of the ingress controller: %w", err)
	}
	patch := fmt.Appendf(nil, `{"status":{"loadBalancer":{"ingress":[{"ip":%q}]}}}`, service.Spec.ClusterIP)
	if _, err := v.clientset.NetworkingV1().Ingresses(v.Namespace()).Patch(ctx, "vault", types.MergePatchType, patch, metav1.PatchOptions{}, "status"); err != nil {
		return fmt.Errorf("setting the address of the Ingress: %w", err)
	}
	if err := retry(ctx, func() error { return v.requestViaIngress(ctx) }); err != nil {
		return fmt.Errorf("sending a request through the Ingress: %w", err)
	}
	return nil
}

func (v *Vault) requestViaIngress(ctx context.Context) error {
	pods, err := v.clientset.CoreV1().Pods(v.HelperNamespace()).List(ctx, metav1.ListOptions{LabelSelector: "app=traefik"})
	if err != nil {
		return err
	}
	if len(pods.Items) == 0 {
		return errors.New("the ingress controller has no pod")
	}
	client, err := v.forwardedClient("https://"+v.Host(), v.HelperNamespace(), pods.Items[0].Name, 8443)
	if err != nil {
		return err
	}
	_, err = client.Auth().Token().LookupSelfWithContext(ctx)
	return err
}
