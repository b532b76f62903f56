//go:build e2e

package bystander

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
)

const (
	// discoveryRole permits Vault to label its pods.
	discoveryRole = "vault-discovery-role"
	// operator is the field manager of the operator's changes.
	operator = "kubectl"
)

func (s *site) recover(t *testing.T) *harness.Process {
	t.Helper()
	return command(t, "recover", "--artifacts", s.artifacts).MustSucceed()
}

// setFinalizers sets the finalizers of one of Vault's pods, if it exists.
func (s *site) setFinalizers(ctx context.Context, pod string, finalizers ...string) error {
	patch, err := json.Marshal(fields{"metadata": fields{"finalizers": finalizers}})
	if err != nil {
		return err
	}
	_, err = s.client.CoreV1().Pods(vaultNamespace).Patch(ctx, pod, types.MergePatchType, patch, metav1.PatchOptions{})
	return ctrl.IgnoreNotFound(err)
}

func (s *site) removeFinalizers(ctx context.Context) (err error) {
	for n := range s.vault.Replicas {
		err = errors.Join(err, s.setFinalizers(ctx, fmt.Sprintf("vault-%d", n)))
	}
	return err
}

// killDuringRestart kills a run when a pod is terminating for which now returns true, and returns that pod. A finalizer
// delays its replacement until then, so that the run cannot get further however slow the test is.
func (s *site) killDuringRestart(t *testing.T, run *harness.Process, now func(corev1.Pod) bool) (deleted corev1.Pod) {
	t.Helper()
	defer await(t, "removing the finalizers", s.removeFinalizers)
	watch := func(ctx context.Context) error {
		pods, err := s.target.Pods(ctx)
		for _, pod := range pods {
			switch terminating := pod.DeletionTimestamp != nil; {
			case terminating && now(pod):
				deleted = pod
				return nil
			case terminating:
				err = errors.Join(err, s.setFinalizers(ctx, pod.Name))
			case len(pod.Finalizers) == 0:
				err = errors.Join(err, s.setFinalizers(ctx, pod.Name, ownerLabel))
			}
		}
		return errors.Join(errors.New("it has not deleted that pod"), err)
	}
	run.Start()
	await(t, "waiting to kill the run", watch)
	run.Kill()
	return deleted
}

// killDuringDrain returns the node that the killed run left cordoned.
func (s *site) killDuringDrain(t *testing.T, run *harness.Process) (node string) {
	t.Helper()
	node = s.killDuringRestart(t, run, func(pod corev1.Pod) bool { return s.isCordoned(t, pod.Spec.NodeName) }).Spec.NodeName
	// The other tests need this node, even if this one fails.
	harness.Cleanup(t, func(ctx context.Context) error {
		if !t.Failed() {
			return nil
		}
		return s.setCordon(ctx, node, false)
	})
	return node
}

func (s *site) isCordoned(t *testing.T, name string) bool {
	t.Helper()
	node, err := s.client.CoreV1().Nodes().Get(t.Context(), name, metav1.GetOptions{})
	harness.Must(t, err)
	return node.Spec.Unschedulable
}

// setCordon sends the request of `kubectl cordon` or `kubectl uncordon`.
func (s *site) setCordon(ctx context.Context, node string, cordoned bool) error {
	patch := `{"spec": {"unschedulable": null}}`
	if cordoned {
		patch = `{"spec": {"unschedulable": true}}`
	}
	options := metav1.PatchOptions{FieldManager: operator}
	_, err := s.client.CoreV1().Nodes().Patch(ctx, node, types.StrategicMergePatchType, []byte(patch), options)
	return err
}

// killedDrain requires that recover alone uncordons the node, unseals the pod, and deletes the run's pods and login role.
func (s *site) killedDrain(t *testing.T) {
	node := s.killDuringDrain(t, s.certifyWithKeys(t, failoverWith("REH-01,RES-03")...))
	s.recover(t)
	if s.isCordoned(t, node) {
		t.Errorf("recover left node %s cordoned", node)
	}
}

// killedDrainThenCordon has an operator repair Vault, and later cordon the same node for maintenance.
func (s *site) killedDrainThenCordon(t *testing.T) {
	node := s.killDuringDrain(t, s.certify(t, failoverWith("RES-03")...))
	harness.Must(t, s.setCordon(t.Context(), node, false))
	s.unseal(t)
	harness.Must(t, s.setCordon(t.Context(), node, true))

	recovery := s.recover(t)
	if !s.isCordoned(t, node) {
		t.Errorf("recover uncordoned node %s, which the operator had cordoned", node)
	}
	requireOutput(t, recovery, "kubectl --context CONTEXT uncordon "+node)
	harness.Must(t, s.setCordon(t.Context(), node, false))
}

// killedRestartThenSeal has an operator unseal the restarted pod, and later seal the active one.
func (s *site) killedRestartThenSeal(t *testing.T) {
	s.killDuringRestart(t, s.certifyWithKeys(t, failoverWith("REH-01")...), func(corev1.Pod) bool { return true })
	harness.Must(t, s.vault.WaitSealed(t.Context()))
	s.unseal(t)
	active, err := s.target.Active(t.Context())
	harness.Must(t, err)
	harness.Must(t, s.asRoot(t.Context(), func(c *api.Client) error { return c.Sys().SealWithContext(t.Context()) }))
	harness.Must(t, s.vault.WaitSealed(t.Context()))

	recovery := s.recover(t)
	sealed, err := s.vault.Sealed(t.Context(), active.Pod.Name)
	harness.Must(t, err)
	if !sealed {
		t.Errorf("recover unsealed pod %s, which the operator had sealed", active.Pod.Name)
	}
	requireOutput(t, recovery, active.Pod.Name, "vault operator unseal")
	s.unseal(t)
}

// killDuringRoleRestriction returns the Role as the killed test left it.
func (s *site) killDuringRoleRestriction(t *testing.T) (role *rbacv1.Role) {
	t.Helper()
	test := s.library(t, "restrict-role").Start()
	await(t, "waiting for the test to restrict the Role", func(ctx context.Context) (err error) {
		role, err = s.client.RbacV1().Roles(vaultNamespace).Get(ctx, discoveryRole, metav1.GetOptions{})
		if err == nil && slices.Contains(role.Rules[0].Verbs, "patch") {
			return errors.New("it still has the verb patch")
		}
		return err
	})
	test.Kill()
	return role
}

func (s *site) killedRoleRestriction(t *testing.T) {
	s.killDuringRoleRestriction(t)
	s.recover(t)
}

// killedRoleRestrictionThenEdit has an operator restore the verb, and narrow the Role at the same time.
func (s *site) killedRoleRestrictionThenEdit(t *testing.T) {
	roles := s.client.RbacV1().Roles(vaultNamespace)
	original, err := roles.Get(t.Context(), discoveryRole, metav1.GetOptions{})
	harness.Must(t, err)
	edited := s.killDuringRoleRestriction(t)
	edited.Rules[0].Verbs = []string{"get", "update", "patch"}
	edited, err = roles.Update(t.Context(), edited, metav1.UpdateOptions{FieldManager: operator})
	harness.Must(t, err)

	recovery := s.recover(t)
	role, err := roles.Get(t.Context(), discoveryRole, metav1.GetOptions{})
	harness.Must(t, err)
	if !equality.Semantic.DeepEqual(role.Rules, edited.Rules) {
		t.Errorf("recover replaced the operator's rules %v with %v", edited.Rules, role.Rules)
	}
	requireOutput(t, recovery, discoveryRole, "kubectl")
	role.Rules = original.Rules
	_, err = roles.Update(t.Context(), role, metav1.UpdateOptions{FieldManager: operator})
	harness.Must(t, err)
}
