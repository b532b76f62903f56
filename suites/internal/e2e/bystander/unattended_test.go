//go:build e2e

package bystander

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// cordonedNode starts a run and a library test while the node with a pod's volume is cordoned.
func (s *site) cordonedNode(t *testing.T) {
	active, err := s.target.Active(t.Context())
	harness.Must(t, err)
	node := active.Pod.Spec.NodeName
	harness.Cleanup(t, func(ctx context.Context) error { return s.setCordon(ctx, node, false) })
	harness.Must(t, s.setCordon(t.Context(), node, true))

	fix := "kubectl --context CONTEXT uncordon " + node
	requireOutput(t, s.certify(t, append(failoverWith("RES-01"), "--dry-run")...).Run(), fix)
	run := s.certifyWithKeys(t, failoverWith("REH-01,RES-01")...).Run()
	requireOutput(t, run, fix, "If the run is killed, restarted pods stay sealed")
	if faults := run.Report(s.artifacts).Faults; len(faults) > 0 {
		t.Errorf("the run injected %s", faults[0].Kind)
	}
	requireRefusal(t, s.library(t, "delete-active").Run(), fix)
}

// awaitExpiry waits until the fault of a killed run has ended without recover, and its watchdog has deleted itself.
func (s *site) awaitExpiry(t *testing.T, ended func(context.Context) error) {
	t.Helper()
	killed := time.Now()
	await(t, "waiting for the fault to end by itself", ended)
	t.Logf("the fault ended %s after the run was killed", time.Since(killed).Round(time.Second))
	await(t, "waiting for the watchdog to delete itself", func(ctx context.Context) error {
		pods, err := s.client.CoreV1().Pods("").List(ctx, metav1.ListOptions{LabelSelector: "vaultproof.dev/watchdog"})
		if err == nil && len(pods.Items) > 0 {
			return fmt.Errorf("pod %s still exists", pods.Items[0].Name)
		}
		return err
	})
}

func (s *site) expiredCordon(t *testing.T) {
	node := s.killDuringDrain(t, s.library(t, "long-drain"))
	defer s.recover(t) // it deletes the run's prober
	s.awaitExpiry(t, func(context.Context) error {
		if s.isCordoned(t, node) {
			return fmt.Errorf("node %s is cordoned", node)
		}
		return nil
	})
	s.unseal(t)
}

func (s *site) expiredRoleRestriction(t *testing.T) {
	s.killDuringRoleRestriction(t)
	defer s.recover(t)
	s.awaitExpiry(t, func(ctx context.Context) error {
		role, err := s.client.RbacV1().Roles(vaultNamespace).Get(ctx, discoveryRole, metav1.GetOptions{})
		if err == nil && !slices.Contains(role.Rules[0].Verbs, "patch") {
			return errors.New("the Role lacks the verb patch")
		}
		return err
	})
}

// expiredHold kills a test that keeps every pod of the hardened stack sealed.
func (s *site) expiredHold(t *testing.T) {
	hardened := *s
	hardened.targetFile = filepath.Join(t.TempDir(), "stack.yaml")
	harness.Must(t, os.WriteFile(hardened.targetFile, []byte("namespace: "+stack.DefaultNamespace+"\n"), 0o600))
	vault, err := target.Find(t.Context(), s.config, target.Options{File: hardened.targetFile})
	harness.Must(t, err)
	allPodsHeld := func(want bool) func(context.Context) error {
		return func(ctx context.Context) error {
			states, err := vault.State(ctx)
			for _, state := range states {
				_, held := state.Pod.Annotations[fault.HoldAnnotation]
				if state.Err != nil || held != want || state.Sealed != want {
					return fmt.Errorf("pod %s: held %t, sealed %t, error %v", state.Pod.Name, held, state.Sealed, state.Err)
				}
			}
			return err
		}
	}
	test := hardened.library(t, "seal-all").Start()
	await(t, "waiting for the test to seal Vault", allPodsHeld(true))
	test.Kill()
	defer s.recover(t)
	s.awaitExpiry(t, allPodsHeld(false))
	await(t, "waiting for Vault to serve", func(ctx context.Context) error {
		_, err := vault.WaitHealthy(ctx)
		return err
	})
}
