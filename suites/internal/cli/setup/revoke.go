package setup

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

const reference = "---\napiVersion: %s\nkind: %s\nmetadata: {namespace: %q, name: %q}\n"

type binding struct{ kind, namespace, name string }

func (j Job) bindings(opts Options, suffix string) (all []binding) {
	for _, match := range bindingHead.FindAllStringSubmatch(j.roles(opts, suffix), -1) {
		all = append(all, binding{kind: match[2], name: match[3], namespace: match[5]})
	}
	return all
}

// Revocation returns the objects whose deletion ends the job's access: its bindings, and a nightly job's
// CronJob. It omits the roles, which other jobs may use, and which grant nothing without a binding.
func (j Job) Revocation(ctx context.Context, c kubernetes.Interface, opts Options) (text string, _ error) {
	namespaced, namespacedErr := c.RbacV1().RoleBindings("").List(ctx, metav1.ListOptions{})
	clusterWide, clusterWideErr := c.RbacV1().ClusterRoleBindings().List(ctx, metav1.ListOptions{})
	if err := cmp.Or(namespacedErr, clusterWideErr); err != nil {
		return "", fmt.Errorf("reading what setup granted: %w; pass an administrator's --context", err)
	}
	live := map[binding][]rbacv1.Subject{}
	for _, b := range namespaced.Items {
		live[binding{"RoleBinding", b.Namespace, b.Name}] = b.Subjects
	}
	for _, b := range clusterWide.Items {
		live[binding{"ClusterRoleBinding", "", b.Name}] = b.Subjects
	}
	cron, subject := opts.Installed, j.subject(opts)
	// The CronJob of deploy/nightly can have the same name, but another service account.
	if j.Scheduled() && cron != nil && cron.Spec.JobTemplate.Spec.Template.Spec.ServiceAccountName == subject.Name {
		text = fmt.Sprintf(reference, "batch/v1", "CronJob", cron.Namespace, cron.Name)
	}
	opts.ChaosMesh, opts.NoSecrets, opts.Stack, opts.OtherKeyStore = true, false, true, true // all that it may have
	own := j.bindings(opts, j.suffix(opts))
	// Several jobs may share a binding that is named only after its user, so that one is reported and not revoked.
	for _, b := range slices.Concat(own, j.bindings(opts, userSuffix(opts.User))) {
		if slices.Equal(live[b], []rbacv1.Subject{subject}) && slices.Contains(own, b) {
			text += fmt.Sprintf(reference, rbacv1.SchemeGroupVersion, b.kind, b.namespace, b.name)
		} else if live[b] != nil {
			slog.Warn("keeping a binding that another job or subject may use: delete it if none does",
				b.kind, b.name, "namespace", b.namespace)
		}
		delete(live, b) // the audit's bindings have the same names in both lists
	}
	if text == "" {
		return "", fmt.Errorf("the job %s has nothing to revoke in namespace %s: check --user and --context", j, opts.Namespace)
	}
	return text, nil
}
