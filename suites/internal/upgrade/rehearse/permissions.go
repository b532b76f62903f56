package rehearse

import (
	"context"
	"fmt"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// bindingTimeout is the time allowed for the API server to enforce a new RoleBinding.
const bindingTimeout = 30 * time.Second

// bindUser gives the kubeconfig user the permissions of a rehearsal in its namespace, unless the user has them. They
// cannot be granted in advance, other than in all namespaces, because the name is random.
func (p *rehearsalNamespace) bindUser(ctx context.Context) error {
	const fix = "apply deploy/access/upgrade-rehearse.yaml"
	needed := []target.Permission{
		{Verb: "create", Group: "batch", Resource: "jobs", Namespace: p.name},
		{Verb: "create", Resource: "pods", Subresource: "exec", Namespace: p.name},
	}
	if missing, err := p.t.Missing(ctx, needed); err != nil || len(missing) == 0 {
		return err
	}
	self, err := p.t.Client.AuthenticationV1().SelfSubjectReviews().Create(ctx, &authenticationv1.SelfSubjectReview{}, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("determining the name of the kubeconfig user: %w", err)
	}
	if _, err := p.t.Client.RbacV1().RoleBindings(p.name).Create(ctx, &rbacv1.RoleBinding{
		ObjectMeta: p.meta(access.RehearsalRole),
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: access.RehearsalRole},
		Subjects:   []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: self.Status.UserInfo.Username}},
	}, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("granting the kubeconfig user permissions there: %w: %s", err, fix)
	}
	if err := wait.PollUntilContextTimeout(ctx, 250*time.Millisecond, bindingTimeout, true, func(ctx context.Context) (bool, error) {
		missing, err := p.t.Missing(ctx, needed)
		return len(missing) == 0, err
	}); err != nil {
		return fmt.Errorf("waiting for ClusterRole %s to allow Jobs and exec: %w: %s", access.RehearsalRole, err, fix)
	}
	return nil
}
