package fault

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// sweepAnnotations uses the runs' annotations to undo their changes to objects that they do not own, because a journal may
// have been lost with its machine.
func (r *recovery) sweepAnnotations(ctx context.Context) {
	r.fail(r.sweepCordons(ctx))
	r.fail(r.sweepHolds(ctx))
	r.fail(r.sweepRoles(ctx))
}

// asVaultproof makes the API server record that vaultproof wrote a field, which kube.Restore requires.
var asVaultproof = metav1.PatchOptions{FieldManager: kube.FieldManager}

// annotationFilter reports whether an annotation with this value may be removed.
type annotationFilter func(ctx context.Context, mark string) bool

// ofRun reports whether a run, rather than an operator, set the annotation.
func ofRun(_ context.Context, mark string) bool { return strings.HasPrefix(mark, runAnnotation("")) }

// ofThisRun reports whether this run set the annotation.
func (e *Env) ofThisRun(_ context.Context, mark string) bool { return mark == runAnnotation(e.RunID) }

// ofDeadRun reports whether a dead run set the annotation. An open journal entry is not enough: it may have been undone
// from another machine, and a live run may have made the same change since.
func (r *recovery) ofDeadRun(ctx context.Context, mark string) bool {
	return ofRun(ctx, mark) && !r.keepsObjectsOf(ctx, strings.TrimPrefix(mark, runAnnotation("")))
}

func (r *recovery) sweepCordons(ctx context.Context) error {
	nodes, err := r.client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return listError("nodes", err)
	}
	for _, n := range nodes.Items {
		if r.ofDeadRun(ctx, n.Annotations[cordonAnnotation]) {
			r.fail(r.undo(ctx, Ref{Kind: KindCordon, Name: n.Name}))
		}
	}
	return nil
}

func (r *recovery) sweepHolds(ctx context.Context) error {
	pods, err := r.client.CoreV1().Pods("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return listError("pods", err)
	}
	for _, p := range pods.Items {
		if r.ofDeadRun(ctx, p.Annotations[HoldAnnotation]) {
			r.fail(r.undo(ctx, Ref{Kind: KindHold, Namespace: p.Namespace, Name: p.Name}))
		}
	}
	return nil
}

func (r *recovery) sweepRoles(ctx context.Context) error {
	roles, err := r.client.RbacV1().Roles("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return listError("Roles", err)
	}
	for _, role := range roles.Items {
		if _, marked := role.Annotations[rulesAnnotation]; !marked || r.keepsObjectsOf(ctx, role.Annotations[runLabel]) {
			continue
		}
		ref := Ref{Kind: kindRole, Namespace: role.Namespace, Name: role.Name}
		if roleState(&role) == kube.Written && !lacksPatch(&role) {
			r.fail(&owned.Kept{
				Object: ref.String(), Command: kubectl(role.Namespace, "edit", "role", role.Name),
				Reason: "no journal confirms the rules in its annotation " + rulesAnnotation +
					", which grant more than the permission to patch pods",
			})
			continue
		}
		r.fail(r.undo(ctx, ref))
	}
	return nil
}

// lacksPatch reports whether the original rules in a Role's annotation differ from its current rules only by the
// permission to patch pods. Without a journal the annotation is the only evidence, and a user who may annotate a Role
// must not be able to gain other permissions through it.
func lacksPatch(role *rbacv1.Role) bool {
	before := rulesBefore(role)
	for _, rule := range before {
		_, changed := withoutPatch([]rbacv1.PolicyRule{rule})
		onlyPods := slices.Equal(rule.APIGroups, []string{""}) && slices.Equal(rule.Resources, []string{"pods"})
		if changed && (!onlyPods || slices.Contains(rule.Verbs, rbacv1.VerbAll)) {
			return false
		}
	}
	return roleState(role) == kube.Written
}

// listError wraps the error of a list request, and only logs a missing permission. A user who may not list a resource
// is unlikely to have annotated it.
func listError(what string, err error) error {
	if apierrors.IsForbidden(err) {
		slog.Warn("cannot check "+what+" for changes left by dead runs: grant permission to list them", "why", err.Error())
		return nil
	}
	return fmt.Errorf("checking %s for changes left by earlier runs: %w", what, err)
}
