//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	authenticationv1 "k8s.io/api/authentication/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty/reports"
)

// clientLab is a Vault with a Kubernetes auth mount, and the files of its runs.
type clientLab struct {
	*reports.Lab
	targetFile, artifacts string
}

func newClientLab(t *testing.T, config *rest.Config, name string) clientLab {
	t.Helper()
	lab, err := reports.Scene{Name: name, Setup: thirdparty.Setup{Name: "chart", Replicas: 3, Storage: "raft"}}.Install(t.Context(), config)
	harness.Must(t, err)
	harness.Cleanup(t, lab.Remove)
	dir := t.TempDir()
	lab.Told.TokenFile, lab.Told.ClientBudget = "token", "20s"
	file, err := lab.Told.YAML()
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(filepath.Join(dir, "token"), []byte(lab.Token), 0o600))
	harness.Must(t, os.WriteFile(filepath.Join(dir, "vault.yaml"), file, 0o600))
	l := clientLab{Lab: lab, targetFile: filepath.Join(dir, "vault.yaml"), artifacts: filepath.Join(dir, "runs")}
	l.write(t, "sys/auth/kubernetes", map[string]any{"type": "kubernetes"})
	l.write(t, "auth/kubernetes/config", map[string]any{"kubernetes_host": "https://kubernetes.default.svc"})
	return l
}

func (l clientLab) write(t *testing.T, path string, data map[string]any) {
	t.Helper()
	harness.Must(t, l.AsRoot(t.Context(), func(c *api.Client) error {
		_, err := c.Logical().WriteWithContext(t.Context(), path, data)
		return err
	}))
}

// run runs checks, and returns their results by ID.
func (l clientLab) run(t *testing.T, ids ...string) map[string]report.Check {
	t.Helper()
	r := certify(t, l.artifacts, l.targetFile, "--run-checks", strings.Join(ids, ",")).Run().Report(l.artifacts)
	results := map[string]report.Check{}
	for _, c := range r.Checks {
		if slices.Contains(ids, c.ID) {
			results[c.ID] = c
			t.Logf("%s: %s in %.1f s: %s %q", c.ID, c.Status, c.Seconds, c.Reason, c.Warnings)
		}
	}
	return results
}

// leftovers lists what the test logins have created.
func (l clientLab) leftovers(ctx context.Context) (found []string, err error) {
	_, err = l.Target.Client.CoreV1().ServiceAccounts(l.Target.Namespace).Get(ctx, fault.LoginAccount, metav1.GetOptions{})
	if err == nil {
		found = append(found, "ServiceAccount")
	} else if !apierrors.IsNotFound(err) {
		return nil, err
	}
	err = l.AsRoot(ctx, func(c *api.Client) error {
		for _, path := range []string{"auth/kubernetes/role", "identity/entity/id", "identity/entity-alias/id"} {
			list, err := c.Logical().ListWithContext(ctx, path)
			if err != nil {
				return err
			}
			if list != nil && list.Data["keys"] != nil {
				found = append(found, path)
			}
		}
		return nil
	})
	return found, err
}

// TestReportsLoginCleanup verifies that neither a complete run nor a killed one leaves anything of its test logins.
func TestReportsLoginCleanup(t *testing.T) {
	if !selection(*setups).includes(reported) {
		t.Skip("--setups does not include " + reported)
	}
	config := prepare(t)
	l := newClientLab(t, config, "logins")
	reviewer, err := l.Target.Client.CoreV1().ServiceAccounts(l.Target.Namespace).CreateToken(t.Context(), "vault", &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	harness.Must(t, err)
	l.write(t, "auth/kubernetes/config", map[string]any{"kubernetes_host": "https://kubernetes.default.svc", "token_reviewer_jwt": reviewer.Status.Token})
	expectClean := func(when string) {
		if left, err := l.leftovers(t.Context()); err != nil || len(left) > 0 {
			t.Errorf("%s, these are left: %v (%v)", when, left, err)
		}
	}

	got := l.run(t, "OPS-28")["OPS-28"]
	if got.Status != report.Passed || len(got.Warnings) != 1 || !strings.Contains(got.Warnings[0], "token_reviewer_jwt is set at auth/kubernetes/") {
		t.Errorf("OPS-28 is %s with the warnings %q, want a pass that warns about the stored reviewer token", got.Status, got.Warnings)
	}
	expectClean("after a complete run")

	process := certify(t, l.artifacts, l.targetFile, "--run-checks", "REH-01").Start()
	harness.Must(t, harness.Poll(t.Context(), 500*time.Millisecond, 3*time.Minute, func(ctx context.Context) error {
		left, err := l.leftovers(ctx)
		if len(left) != 4 {
			return fmt.Errorf("the first test login has created %v, want 4 objects (error: %v)", left, err)
		}
		return nil
	}))
	if !process.Kill() {
		t.Fatal("the run ended before it was killed")
	}
	done, err := fault.Recover(t.Context(), config, l.artifacts, fault.Means{})
	harness.Must(t, err)
	expectClean(fmt.Sprintf("after a recovery that removed %v", done.Removed))
}
