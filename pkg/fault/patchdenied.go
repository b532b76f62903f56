package fault

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/component-helpers/auth/rbac/validation"

	"github.com/vaultproof/vaultproof/pkg/fault/watchdog"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// kindRole is the journal kind of a Role whose rules were restricted.
const kindRole = "Role"

var _ = registerUndo(kindRole, func(ctx context.Context, r *recovery, ref Ref) (bool, error) {
	return restoreRole(ctx, r.client, ref, func(ctx context.Context, run string) bool { return !r.keepsObjectsOf(ctx, run) })
})

// rulesAnnotation stores the original rules of a restricted Role. A second annotation, with the key runLabel, names
// the run that restricted it.
const rulesAnnotation = "vaultproof.dev/rules-before"

// PatchDenied revokes the permission to patch pods from Vault's service account, which needs it to set the
// pod labels.
type PatchDenied struct {
	Env *Env
	// ServiceAccount is the service account of the Vault pods, in the Env's namespace.
	ServiceAccount string
	// Pod is a pod that the account is allowed to patch.
	Pod string
}

// Kind returns "patch-denied".
func (f *PatchDenied) Kind() string { return "patch-denied" }

// Target returns the service account name.
func (f *PatchDenied) Target() string { return f.ServiceAccount }

func (*PatchDenied) Terminates(corev1.Pod) bool { return false }
func (*PatchDenied) Obstacles() Obstacle        { return NoLabelUpdates }

// Inject removes the patch verb from every Role that is bound to the account. The same update saves the
// Role's original rules in an annotation.
func (f *PatchDenied) Inject(ctx context.Context) (Injected, error) {
	allowed, err := f.allowed(ctx)
	if err != nil {
		return nil, err
	}
	if !allowed {
		return nil, fmt.Errorf("%w: service account %s/%s already lacks permission to patch pod %s",
			ErrUnavailable, f.Env.Namespace, f.ServiceAccount, f.Pod)
	}
	roles, err := f.roles(ctx)
	if err != nil {
		return nil, err
	}
	if len(roles) == 0 {
		return nil, fmt.Errorf("%w: no Role in namespace %s allows service account %s to patch pods, "+
			"so the permission is granted elsewhere", ErrUnavailable, f.Env.Namespace, f.ServiceAccount)
	}
	d := &denied{fault: f}
	for i := range roles {
		if err := d.restrict(ctx, &roles[i]); err != nil {
			return nil, errors.Join(err, d.Recover(context.WithoutCancel(ctx)))
		}
	}
	return d, nil
}

// allowed checks with the API server whether the account may patch the pod.
func (f *PatchDenied) allowed(ctx context.Context) (bool, error) {
	patch := authorizationv1.ResourceAttributes{Namespace: f.Env.Namespace, Verb: "patch", Resource: "pods", Name: f.Pod}
	review, err := kube.ReviewAccess(ctx, f.Env.Client, f.Env.Namespace, f.ServiceAccount, patch)
	if err != nil {
		return false, fmt.Errorf("checking the permissions of service account %s/%s: %w", f.Env.Namespace, f.ServiceAccount, err)
	}
	return review.Status.Allowed, nil
}

// roles returns the Roles bound to the account that allow it to patch pods.
func (f *PatchDenied) roles(ctx context.Context) ([]rbacv1.Role, error) {
	rbac := f.Env.Client.RbacV1()
	bindings, err := rbac.RoleBindings(f.Env.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("listing the RoleBindings in namespace %s: %w", f.Env.Namespace, err)
	}
	var roles []rbacv1.Role
	for _, b := range bindings.Items {
		if b.RoleRef.Kind != "Role" || !binds(b, f.Env.Namespace, f.ServiceAccount) {
			continue
		}
		role, err := rbac.Roles(f.Env.Namespace).Get(ctx, b.RoleRef.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("reading Role %s/%s: %w", f.Env.Namespace, b.RoleRef.Name, err)
		}
		if _, changed := withoutPatch(role.Rules); changed {
			roles = append(roles, *role)
		}
	}
	return roles, nil
}

func binds(b rbacv1.RoleBinding, namespace, account string) bool {
	return slices.ContainsFunc(b.Subjects, func(s rbacv1.Subject) bool {
		return s.Kind == rbacv1.ServiceAccountKind && s.Name == account && (s.Namespace == namespace || s.Namespace == "")
	})
}

// withoutPatch removes the patch verb from the rules for pods, and reports whether any rule had it. A rule with the
// wildcard verb is removed entirely.
func withoutPatch(rules []rbacv1.PolicyRule) (kept []rbacv1.PolicyRule, changed bool) {
	for _, rule := range rules {
		patch := rbacv1.PolicyRule{
			APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"patch"}, ResourceNames: rule.ResourceNames,
		}
		if allowed, _ := validation.Covers([]rbacv1.PolicyRule{rule}, []rbacv1.PolicyRule{patch}); !allowed {
			kept = append(kept, rule)
			continue
		}
		changed = true
		if slices.Contains(rule.Verbs, rbacv1.VerbAll) {
			continue
		}
		rule = *rule.DeepCopy()
		rule.Verbs = slices.DeleteFunc(rule.Verbs, func(v string) bool { return v == "patch" })
		if len(rule.Verbs) > 0 {
			kept = append(kept, rule)
		}
	}
	return kept, changed
}

type denied struct {
	fault      *PatchDenied
	restricted []watchedChange
}

// restrict records a Role in the journal and removes its patch verb.
func (d *denied) restrict(ctx context.Context, role *rbacv1.Role) error {
	env := d.fault.Env
	ref := Ref{Kind: kindRole, Namespace: role.Namespace, Name: role.Name}
	before, err := json.Marshal(role.Rules)
	if err != nil {
		return fmt.Errorf("encoding the rules of %s: %w", ref, err)
	}
	if err := env.Journal.Begin(ref); err != nil {
		return err
	}
	metav1.SetMetaDataAnnotation(&role.ObjectMeta, rulesAnnotation, string(before))
	metav1.SetMetaDataAnnotation(&role.ObjectMeta, runLabel, env.RunID)
	metav1.SetMetaDataAnnotation(&role.ObjectMeta, heartbeatAnnotation, heartbeat(env.RunID))
	role.Rules, _ = withoutPatch(role.Rules)
	d.restricted = append(d.restricted, env.watchRole(ctx, ref, role))
	_, err = env.Client.RbacV1().Roles(role.Namespace).Update(ctx, role, metav1.UpdateOptions{FieldManager: kube.FieldManager})
	if err != nil {
		return fmt.Errorf("removing the patch verb from %s: %w", ref, err)
	}
	return nil
}

// watchRole makes the restriction of a Role end if the run is killed.
func (e *Env) watchRole(ctx context.Context, ref Ref, restricted *rbacv1.Role) watchedChange {
	written, _ := json.Marshal(restricted.Rules) // they contain only strings
	change := watchdog.Change{
		Group: rbacv1.GroupName, Resource: "roles", Namespace: ref.Namespace, Name: ref.Name, ByUpdate: true,
		Field: "rules", Written: string(written), Original: `"rules":` + restricted.Annotations[rulesAnnotation],
		Mark: runLabel, MarkValue: e.RunID, OtherMarks: []string{rulesAnnotation},
		Requires: rulesBefore(restricted), // Kubernetes lets a client grant only the permissions that it has
	}
	return e.watchChange(ctx, ref, change, func(ctx context.Context) error {
		roles := e.Client.RbacV1().Roles(ref.Namespace)
		role, err := roles.Get(ctx, ref.Name, metav1.GetOptions{})
		if err != nil || role.Annotations[runLabel] != e.RunID {
			return err
		}
		metav1.SetMetaDataAnnotation(&role.ObjectMeta, heartbeatAnnotation, heartbeat(e.RunID))
		_, err = roles.Update(ctx, role, metav1.UpdateOptions{FieldManager: kube.FieldManager})
		return err
	})
}

// Witness waits until the API server's authorizer denies the patch.
func (d *denied) Witness(ctx context.Context) (Witness, error) {
	f := d.fault
	return witnessPoll{}.await(ctx, func(ctx context.Context) (string, bool, error) {
		if allowed, err := f.allowed(ctx); err != nil || allowed {
			return fmt.Sprintf("service account %s/%s may still patch pod %s", f.Env.Namespace, f.ServiceAccount, f.Pod), false, err
		}
		return fmt.Sprintf("the API server denies service account %s/%s permission to patch pod %s",
			f.Env.Namespace, f.ServiceAccount, f.Pod), true, nil
	})
}

// Recover restores the original rules, unless an operator has edited them.
func (d *denied) Recover(ctx context.Context) error {
	env := d.fault.Env
	var errs []error
	for _, role := range d.restricted {
		_, err := restoreRole(ctx, env.Client, role.ref, func(_ context.Context, run string) bool { return run == env.RunID })
		errs = append(errs, role.finish(ctx, env.Journal.finish(role.ref, err)))
	}
	return errors.Join(errs...)
}

// restoreRole restores a Role's rules from its annotation, if ours accepts the run that restricted it and no operator
// has edited them since. It reports whether it did.
func restoreRole(ctx context.Context, client kubernetes.Interface, ref Ref, ours annotationFilter) (restored bool, err error) {
	restored, err = kube.Restore(ctx, client.RbacV1().Roles(ref.Namespace), ref.Name, kube.FieldChange[*rbacv1.Role]{
		Field: []string{"rules"}, Marks: []string{rulesAnnotation, runLabel, heartbeatAnnotation}, ByUpdate: true,
		State: func(role *rbacv1.Role) kube.FieldState {
			_, marked := role.Annotations[rulesAnnotation]
			if !marked || !ours(ctx, role.Annotations[runLabel]) {
				return kube.NotOurs
			}
			return roleState(role)
		},
		Undo:    func(role *rbacv1.Role) { role.Rules = rulesBefore(role) },
		Command: grantPatchCommand,
	})
	if err != nil {
		return false, fmt.Errorf("restoring the rules of %s: %w", ref, err)
	}
	return restored, nil
}

// rulesBefore returns the rules in a Role's annotation, or none if it is invalid.
func rulesBefore(role *rbacv1.Role) (rules []rbacv1.PolicyRule) {
	if json.Unmarshal([]byte(role.Annotations[rulesAnnotation]), &rules) != nil {
		return nil
	}
	return rules
}

// roleState compares the rules of an annotated Role with those that the run wrote.
func roleState(role *rbacv1.Role) kube.FieldState {
	before := rulesBefore(role)
	written, restricted := withoutPatch(before)
	switch {
	case restricted && equality.Semantic.DeepEqual(role.Rules, written):
		return kube.Written
	case restricted && equality.Semantic.DeepEqual(role.Rules, before):
		return kube.Reverted
	}
	return kube.Edited
}

// grantPatchCommand returns the command that adds the permission to patch pods to a Role, and keeps its other rules.
func grantPatchCommand(role *rbacv1.Role) string {
	grant := rbacv1.PolicyRule{APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"patch"}}
	for _, rule := range rulesBefore(role) {
		if _, granted := withoutPatch([]rbacv1.PolicyRule{rule}); granted {
			grant.ResourceNames = append(grant.ResourceNames, rule.ResourceNames...)
		}
	}
	rule, _ := json.Marshal(grant) // it contains only strings
	patch := fmt.Sprintf(`[{"op":"add","path":"/rules/-","value":%s}]`, rule)
	if len(role.Rules) == 0 {
		patch = fmt.Sprintf(`[{"op":"add","path":"/rules","value":[%s]}]`, rule)
	}
	return kubectl(role.Namespace, "patch", "role", role.Name, "--type=json", "--patch", patch)
}
