//go:build e2e

package check

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/fixtures/images"
	"github.com/vaultproof/vaultproof/fixtures/sabotage"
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
		read := func(path string, ask func(context.Context, string) (*api.Secret, error)) error {
			answer, err := ask(ctx, path)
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
	var differences []string
	err := wait.PollUntilContextTimeout(ctx, 2*time.Second, time.Minute, true, func(ctx context.Context) (bool, error) {
		now, err := l.state(ctx)
		if err != nil {
			return false, err
		}
		differences = before.cluster.Compare(now.cluster)
		for path, text := range before.vault {
			if now.vault[path] != text {
				differences = append(differences, fmt.Sprintf("Vault's %s was %s and is %s", path, text, now.vault[path]))
			}
		}
		return len(differences) == 0, nil
	})
	if err != nil {
		return fmt.Errorf("%w: %s", err, strings.Join(differences, "\n"))
	}
	return nil
}

// start starts `vaultproof upgrade check`.
func (l *lab) start(t *testing.T, out *bytes.Buffer) *exec.Cmd {
	t.Helper()
	command := exec.CommandContext(t.Context(), *tool, "upgrade", "check", "-kubeconfig", kubeconfig(), "-target", l.file, "-to", images.PortableVault)
	command.Stdout, command.Stderr = out, out
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	return command
}

// awaitTwin waits until the pod on the new image runs, and returns its Job.
func (l *lab) awaitTwin(t *testing.T) *batchv1.Job {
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

func TestCheckChangesNothing(t *testing.T) {
	l := install(t)
	before, err := l.state(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	var ended *exec.ExitError
	if err := l.start(t, &out).Wait(); err != nil && !errors.As(err, &ended) {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "It accepted ") {
		t.Fatalf("the new version was not asked:\n%s", &out)
	}
	if err := l.same(t.Context(), before); err != nil {
		t.Errorf("after a check: %v", err)
	}

	interrupted := l.start(t, &out)
	l.awaitTwin(t)
	if err := interrupted.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := interrupted.Wait(); !errors.As(err, &ended) {
		t.Errorf("an interrupted check ended with %v", err)
	}
	if err := l.same(t.Context(), before); err != nil {
		t.Errorf("after a check that was interrupted: %v", err)
	}

	killed := l.start(t, &out)
	job := l.awaitTwin(t)
	if err := killed.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = killed.Wait()
	if life, after := job.Spec.ActiveDeadlineSeconds, job.Spec.TTLSecondsAfterFinished; life == nil || after == nil || *life+int64(*after) > 600 {
		t.Errorf("Kubernetes does not delete what a killed check leaves within ten minutes: %v and %v seconds", life, after)
	}
	// Do what Kubernetes does when the Job's TTL expires.
	background := metav1.DeletePropagationBackground
	if err := l.Target.Client.BatchV1().Jobs(thirdparty.Namespace).Delete(t.Context(), job.Name, metav1.DeleteOptions{PropagationPolicy: &background}); err != nil {
		t.Fatal(err)
	}
	if err := l.same(t.Context(), before); err != nil {
		t.Errorf("after a check that was killed, and its Job: %v", err)
	}
}
