//go:build e2e

package check

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/e2e/sabotage"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
)

// state is an inventory of the cluster and of Vault.
type state struct {
	cluster sabotage.Inventory
	vault   map[string]string
}

func (l *lab) state(ctx context.Context) (s state, err error) {
	if s.cluster, err = sabotage.Take(ctx, l.Target.Client); err != nil {
		return s, err
	}
	s.vault = map[string]string{}
	return s, l.Target.WithProvisioner(ctx, func(client *api.Client) error {
		read := func(path string, query func(context.Context, string) (*api.Secret, error)) error {
			answer, err := query(ctx, path)
			if err != nil {
				return fmt.Errorf("reading %s: %w", path, err)
			}
			if answer != nil {
				text, err := json.Marshal(answer.Data)
				if err != nil {
					return err
				}
				s.vault[path] = string(text)
			}
			return nil
		}
		errs := []error{read("auth/token/accessors", client.Logical().ListWithContext), read("identity/entity/id", client.Logical().ListWithContext)}
		for _, path := range []string{"sys/mounts", "sys/auth", "sys/audit", "sys/policies/acl/default"} {
			errs = append(errs, read(path, client.Logical().ReadWithContext))
		}
		errs = append(errs, read("sys/policies/acl", client.Logical().ListWithContext))
		return errors.Join(errs...)
	})
}

// same waits until nothing differs from before. A Job's dependents are deleted after the Job.
func (l *lab) same(ctx context.Context, before state) error {
	return harness.Poll(ctx, 2*time.Second, time.Minute, func(ctx context.Context) error {
		now, err := l.state(ctx)
		if err != nil {
			return err
		}
		differences := before.cluster.Compare(now.cluster)
		for path, text := range before.vault {
			if now.vault[path] != text {
				differences = append(differences, fmt.Sprintf("Vault's %s was %s and is %s", path, text, now.vault[path]))
			}
		}
		if len(differences) > 0 {
			return errors.New(strings.Join(differences, "\n"))
		}
		return nil
	})
}

// start starts the check.
func (l *lab) start(t *testing.T) *harness.Process {
	t.Helper()
	return checkOnly(t, "--kubeconfig", harness.Kubeconfig(), "--target", l.file, "--to", images.PortableVault).Start()
}

// awaitTestPod waits until the pod on the new image runs, and returns its Job.
func (l *lab) awaitTestPod(t *testing.T) *batchv1.Job {
	t.Helper()
	var job *batchv1.Job
	err := wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
		jobs, err := l.Target.Client.BatchV1().Jobs(thirdparty.Namespace).List(ctx, metav1.ListOptions{LabelSelector: target.RunLabel})
		if err != nil || len(jobs.Items) == 0 {
			return false, err
		}
		job = &jobs.Items[0]
		return job.Status.Active > 0, nil
	})
	if err != nil {
		t.Fatalf("no pod was made on the new image: %v", err)
	}
	return job
}

func (l *lab) changesNothing(t *testing.T) {
	before, err := l.state(t.Context())
	harness.Must(t, err)
	complete := l.start(t).Wait()
	r := checked(t, complete)
	pod, isolated := r.Upgrade.TestPod, slices.Contains(r.Remarks, "network isolation of the test pod was confirmed")
	if complete.ExitCode() != 0 || pod == nil || pod.Accepted == 0 || !isolated {
		t.Fatalf("got exit code %d, the test pod %+v and %q, want GO from an isolated test pod", complete.ExitCode(), pod, r.Reasons)
	}
	if err := l.same(t.Context(), before); err != nil {
		t.Errorf("after a check: %v", err)
	}

	interrupted := l.start(t)
	l.awaitTestPod(t)
	harness.Must(t, interrupted.Cmd.Process.Signal(os.Interrupt))
	interrupted.Wait()
	if interrupted.ExitCode() == 0 {
		t.Error("an interrupted check exited with code 0")
	}
	if err := l.same(t.Context(), before); err != nil {
		t.Errorf("after a check that was interrupted: %v", err)
	}

	killed := l.start(t)
	job := l.awaitTestPod(t)
	killed.Kill()
	if deadline, after := job.Spec.ActiveDeadlineSeconds, job.Spec.TTLSecondsAfterFinished; deadline == nil || after == nil || *deadline+int64(*after) > 600 {
		t.Errorf("Kubernetes does not delete what a killed check leaves within ten minutes: %v and %v seconds", deadline, after)
	}
	// Do what Kubernetes does when the Job's TTL expires.
	background := metav1.DeletePropagationBackground
	harness.Must(t, l.Target.Client.BatchV1().Jobs(thirdparty.Namespace).Delete(t.Context(), job.Name, metav1.DeleteOptions{PropagationPolicy: &background}))
	if err := l.same(t.Context(), before); err != nil {
		t.Errorf("after a check that was killed, and its Job: %v", err)
	}
}
