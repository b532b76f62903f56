package isolation

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var (
	cannotLabel = conformance.Cause{
		ID: "cannot-label-pods", Risk: conformance.RiskOutage, Blocks: conformance.BlocksRestarts,
		Problem: "Vault cannot label its pods",
		Fix:     "Bind a Role that allows get and patch on every Vault pod to Vault's service account.",
	}
	noAccountToken = conformance.Cause{
		ID: "no-service-account-token", Risk: conformance.RiskOutage, Blocks: conformance.BlocksRestarts,
		Problem: "Vault does not start without its service account token",
		Fix:     "Set automountServiceAccountToken to true, or mount a projected token at " + accountDirectory + ".",
	}
)

const accountDirectory = "/var/run/secrets/kubernetes.io/serviceaccount"

// checkRegistration verifies that a Vault with Kubernetes service registration has a token, and may label the pods.
// complete means that the access reviews can see all of Vault's permissions. role may name the role to fix.
func checkRegistration(ctx context.Context, r *conformance.Case, pods []corev1.Pod, role string, complete bool) error {
	start := conformance.Observe(nextstart.ReadManifests(ctx, r.Target))
	config, hidden := start.Config().Parse()
	if len(config.ServiceRegistration.OfType("kubernetes")) == 0 {
		r.Unchecked("whether Vault uses service registration", nextstart.RequestFailure(hidden))
		return nil
	}
	account := cmp.Or(start.Spec.ServiceAccountName, "default")
	failure := r.Proven(checkAccountToken(ctx, r, start, account))
	if !r.Traits.ActiveRoute || len(pods) == 0 || !complete {
		return failure
	}
	if role != "" {
		role = "; check " + role + " and its binding"
	}
	var needed []accessRequest
	for _, p := range pods {
		needed = append(needed, labelRequests(r.Target.Namespace, p.Name)...)
	}
	var verbs, names []string
	for _, review := range conformance.Observe(reviewAll(ctx, r.Target, account, needed)) {
		if !review.allowed {
			verbs, names = append(verbs, review.Verb), append(names, review.Name)
		}
	}
	if len(names) == 0 {
		return failure
	}
	slices.Sort(verbs)
	return errors.Join(failure, cannotLabel.Errorf("", "no RBAC rules allow Vault's service account %s/%s to %s pod %s, so service_registration cannot set the active label, and the active Service has no endpoint while such a pod is active%s",
		r.Target.Namespace, account, strings.Join(slices.Compact(verbs), " or "), strings.Join(slices.Compact(names), ", "), role))
}

func checkAccountToken(ctx context.Context, r *conformance.Case, start *nextstart.Start, account string) error {
	for _, directory := range []string{accountDirectory, strings.TrimPrefix(accountDirectory, "/var")} { // /var/run is a link
		if mount, _ := podspec.MountOf(start.Vault(), path.Join(directory, "token")); mount != nil {
			return nil
		}
	}
	automount, object := start.Spec.AutomountServiceAccountToken, ""
	if automount == nil {
		found, err := r.Target.Client.CoreV1().ServiceAccounts(r.Target.Namespace).Get(ctx, account, metav1.GetOptions{})
		if err != nil {
			if !apierrors.IsNotFound(err) { // OPS-23 reports that
				r.Unchecked("whether Vault gets a service account token", err)
			}
			return nil
		}
		automount, object = found.AutomountServiceAccountToken, "ServiceAccount "+account
	}
	if automount == nil || *automount {
		return nil
	}
	return noAccountToken.Errorf(object, "%s has automountServiceAccountToken=false, so service_registration finds no token and Vault exits at startup", cmp.Or(object, "the pod template"))
}

// declaredPodRole reports whether manifests define Vault's access to pods, as opposed to leaving it to other
// manifests, and in which role. They do if a role for pods is bound to Vault, or can patch pods and is bound to no other declared account.
func declaredPodRole(ctx context.Context, t *target.Target, account string) (string, bool) {
	rbac, all := t.Client.RbacV1(), metav1.ListOptions{}
	rules := map[rbacv1.RoleRef][]rbacv1.PolicyRule{}
	for _, role := range conformance.Observe(rbac.Roles(t.Namespace).List(ctx, all)).Items {
		rules[rbacv1.RoleRef{Kind: "Role", Name: role.Name}] = role.Rules
	}
	for _, role := range conformance.Observe(rbac.ClusterRoles().List(ctx, all)).Items {
		rules[rbacv1.RoleRef{Kind: "ClusterRole", Name: role.Name}] = role.Rules
	}
	bindings := conformance.Observe(rbac.RoleBindings(t.Namespace).List(ctx, all)).Items
	for _, b := range conformance.Observe(rbac.ClusterRoleBindings().List(ctx, all)).Items {
		bindings = append(bindings, rbacv1.RoleBinding{RoleRef: b.RoleRef, Subjects: b.Subjects})
	}
	accounts := conformance.Observe(t.Client.CoreV1().ServiceAccounts("").List(ctx, all)).Items
	ofVault, ofOthers := map[rbacv1.RoleRef]bool{}, map[rbacv1.RoleRef]bool{}
	for _, b := range bindings {
		b.RoleRef.APIGroup = ""
		for _, s := range b.Subjects {
			switch namespace := cmp.Or(s.Namespace, t.Namespace); {
			case s.Kind == rbacv1.ServiceAccountKind && s.Name == account && namespace == t.Namespace:
				ofVault[b.RoleRef] = true
			case s.Kind != rbacv1.ServiceAccountKind, slices.ContainsFunc(accounts, func(a corev1.ServiceAccount) bool { return a.Name == s.Name && a.Namespace == namespace }):
				ofOthers[b.RoleRef] = true
			}
		}
	}
	for ref := range ofVault {
		if _, declared := rules[ref]; !declared && nextstart.MayBeShared(ref) {
			return "", false // a shared role may grant the rest
		}
	}
	var roles []string
	for ref, list := range rules {
		if slices.ContainsFunc(list, func(rule rbacv1.PolicyRule) bool {
			return slices.Contains(rule.Resources, "pods") && (ofVault[ref] || ref.Kind == "Role" && !ofOthers[ref] && slices.Contains(rule.Verbs, "patch"))
		}) {
			roles = append(roles, ref.Kind+" "+ref.Name)
		}
	}
	if len(roles) == 0 {
		return "", false
	}
	return slices.Min(roles), true
}
