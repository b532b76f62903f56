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
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/suite"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty/reports"
)

// clientLab is a Vault with a Kubernetes auth mount, and the suites that test it.
type clientLab struct {
	*reports.Lab
	binary suite.Binary
	args   []string
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newClientLab(t *testing.T, config *rest.Config, name string) clientLab {
	t.Helper()
	lab, err := reports.Scene{Name: name, Setup: thirdparty.Setup{Name: "chart", Replicas: 3, Storage: "raft"}}.Install(t.Context(), config)
	must(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		defer cancel()
		if err := lab.Remove(ctx); err != nil {
			t.Errorf("removing the Vault: %v", err)
		}
	})
	dir := t.TempDir()
	lab.Told.TokenFile, lab.Told.ClientBudget = "token", "20s"
	file, err := lab.Told.YAML()
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "token"), []byte(lab.Token), 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "vault.yaml"), file, 0o600))
	l := clientLab{
		Lab: lab, binary: suite.Binary{Path: *suites, Kubeconfig: kubeconfig(), Artifacts: filepath.Join(dir, "runs")},
		args: []string{"-target", filepath.Join(dir, "vault.yaml"), "-profile", "any", "-trials", "1", "-cluster-name", *clusterName, "-run-checks"},
	}
	l.write(t, "sys/auth/kubernetes", map[string]any{"type": "kubernetes"})
	l.write(t, "auth/kubernetes/config", map[string]any{"kubernetes_host": "https://kubernetes.default.svc"})
	return l
}

func (l clientLab) write(t *testing.T, path string, data map[string]any) {
	t.Helper()
	must(t, l.AsRoot(t.Context(), func(c *api.Client) error {
		_, err := c.Logical().WriteWithContext(t.Context(), path, data)
		return err
	}))
}

// run runs checks, and returns their results by ID.
func (l clientLab) run(t *testing.T, ids ...string) map[string]report.Check {
	t.Helper()
	r, err := l.binary.Run(t.Context(), append(slices.Clone(l.args), strings.Join(ids, ","))...)
	must(t, err)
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

func await(t *testing.T, what string, done func(context.Context) bool) {
	t.Helper()
	if err := wait.PollUntilContextTimeout(t.Context(), 500*time.Millisecond, 3*time.Minute, true, func(ctx context.Context) (bool, error) { return done(ctx), nil }); err != nil {
		t.Fatalf("waiting for %s: %v", what, err)
	}
}

// TestReportsLoginCleanup verifies that neither a complete run nor a killed one leaves anything of its test logins.
func TestReportsLoginCleanup(t *testing.T) {
	if !selection(*setups).includes(reported) {
		t.Skip("--setups does not include " + reported)
	}
	config, _ := prepare(t)
	l := newClientLab(t, config, "logins")
	reviewer, err := l.Target.Client.CoreV1().ServiceAccounts(l.Target.Namespace).CreateToken(t.Context(), "vault", &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	must(t, err)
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

	process, err := l.binary.Start(t.Context(), append(slices.Clone(l.args), "REH-01")...)
	must(t, err)
	await(t, "the first test login", func(ctx context.Context) bool {
		left, _ := l.leftovers(ctx)
		return len(left) == 4
	})
	if ended, err := process.Kill(); ended || err != nil {
		t.Fatalf("the run ended before it was killed (%v):\n%s", err, process.Output())
	}
	done, err := fault.Recover(t.Context(), config, l.binary.Artifacts, fault.Means{})
	must(t, err)
	expectClean(fmt.Sprintf("after a recovery that removed %v", done.Removed))
}
