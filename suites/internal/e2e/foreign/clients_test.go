//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	authenticationv1 "k8s.io/api/authentication/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty/reports"
)

// clientLab is a Vault with a Kubernetes auth mount, and the files of its runs.
type clientLab struct {
	*reports.Lab
	targetFile, artifacts string
}

// TestReportsWithClients runs the tests of clients on one Vault.
func TestReportsWithClients(t *testing.T) {
	if !selection(*setups).includes(reported) {
		t.Skip("--setups does not include " + reported)
	}
	config := prepare(t)
	scene := reports.Scene{Name: "logins", Setup: thirdparty.Chart}
	lab, err := scene.New(config)
	harness.Must(t, err)
	harness.Cleanup(t, lab.Remove)
	harness.Must(t, scene.Install(t.Context(), lab))
	lab.Settings.ClientBudget = "20s"
	l := clientLab{Lab: lab, targetFile: lab.WriteTargetFile(t), artifacts: harness.Reports(t, reported, scene.Name)}
	l.write(t, "sys/auth/kubernetes", map[string]any{"type": "kubernetes"})

	t.Run("login-cleanup", func(t *testing.T) { testLoginCleanup(t, config, l) }) // first, while Vault has no other role
	harness.Must(t, l.WaitHealthy(t.Context()))
	t.Run("external-secrets", func(t *testing.T) { testExternalSecrets(t, config, l) })
}

func (l clientLab) write(t *testing.T, path string, data map[string]any) {
	t.Helper()
	harness.Must(t, l.AsRoot(t.Context(), func(c *api.Client) error {
		_, err := c.Logical().WriteWithContext(t.Context(), path, data)
		return err
	}))
}

// verify runs the checks of the results, and compares them.
func (l clientLab) verify(t *testing.T, want ...expect.Result) {
	t.Helper()
	run := certify(t, l.artifacts, l.targetFile, "--run-checks", strings.Join(expect.Checks(want), ","))
	if err := expect.Verify(run.Run().Report(l.artifacts), want...); err != nil {
		t.Error(err)
	}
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

// testLoginCleanup verifies that neither a complete run nor a killed one leaves anything of its test logins.
func testLoginCleanup(t *testing.T, config *rest.Config, l clientLab) {
	reviewer, err := l.Target.Client.CoreV1().ServiceAccounts(l.Target.Namespace).CreateToken(t.Context(), "vault", &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	harness.Must(t, err)
	l.write(t, "auth/kubernetes/config", map[string]any{"kubernetes_host": "https://kubernetes.default.svc", "token_reviewer_jwt": reviewer.Status.Token})
	expectClean := func(when string) {
		if left, err := l.leftovers(t.Context()); err != nil || len(left) > 0 {
			t.Errorf("%s, these are left: %v (%v)", when, left, err)
		}
	}

	l.verify(t, expect.Passes("OPS-28"), expect.Warns("OPS-28", "token_reviewer_jwt"))
	expectClean("after a complete run")

	accepted := testutil.WriteFile(t, filepath.Join(t.TempDir(), "accepted.yaml"), `[{check: OPS-39, `+
		`cause: stored-reviewer-token/auth/kubernetes/, reason: it is bound to no pod, owner: the test, until: "`+
		time.Now().AddDate(0, 0, 7).Format(time.DateOnly)+`"}]`)
	process := certify(t, l.artifacts, l.targetFile, "--run-checks", "REH-01", "--accepted", accepted).Start()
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
