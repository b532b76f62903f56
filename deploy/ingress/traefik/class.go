package traefik

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// ownsNginxClass reports whether vaultproof created the IngressClass nginx, as earlier releases did. Such an ingress
// keeps that class, because the user's own Ingresses may refer to it.
func ownsNginxClass(ctx context.Context, client kubernetes.Interface) (bool, error) {
	class, err := client.NetworkingV1().IngressClasses().Get(ctx, "nginx", metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("reading IngressClass nginx: %w", err)
	}
	return class.Labels[kube.ManagedByLabel] == kube.ManagedBy, nil
}
