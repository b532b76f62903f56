//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/fixtures/harness/kindenv"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/container"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/granted"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rehearse"
)

// find discovers the stack.
func find(t *testing.T) *target.Target {
	t.Helper()
	custody, err := container.Find(t.Context(), container.Options{})
	harness.Must(t, err)
	vault, err := target.Find(t.Context(), harness.Config(t), target.Options{Namespace: "vault", CustodyEndpoint: custody.HostAddress})
	harness.Must(t, err)
	return vault
}

// runningVersion returns a Vault's version, which for the stack depends on the images available on the machine.
func runningVersion(t *testing.T, vault *target.Target) string {
	t.Helper()
	versions, err := vault.Versions(t.Context())
	harness.Must(t, err)
	return versions.Vault
}

// rehearsed rehearses an upgrade to the current version, which tests the copying itself.
func rehearsed(t *testing.T, vault *target.Target, opts rehearse.Options) *rehearse.Result {
	t.Helper()
	opts.To, opts.Timeout = runningVersion(t, vault), 10*time.Minute
	before := podIdentities(t, vault)
	result, err := rehearse.Rehearse(t.Context(), vault, opts)
	harness.Must(t, err)
	if after := podIdentities(t, vault); !slices.Equal(before, after) {
		t.Errorf("the pods of the original were %v, and are %v", before, after)
	}
	left, err := rehearsalNamespaces(t.Context(), vault.Client)
	harness.Must(t, err)
	for _, name := range left {
		t.Errorf("namespace %s is left", name)
	}
	return result
}

// podIdentities describes each pod by the values that change when it restarts or the active pod changes.
func podIdentities(t *testing.T, vault *target.Target) []string {
	t.Helper()
	states, err := vault.State(t.Context())
	harness.Must(t, err)
	var all []string
	for _, s := range states {
		restarts := int32(0)
		for _, c := range s.Pod.Status.ContainerStatuses {
			restarts += c.RestartCount
		}
		all = append(all, fmt.Sprint(s.Pod.Name, s.Pod.UID, restarts, s.IsSelf, s.Sealed))
	}
	return all
}

// rehearsalNamespaces lists the namespaces of rehearsals.
func rehearsalNamespaces(ctx context.Context, client kubernetes.Interface) ([]string, error) {
	var names []string
	all, err := client.CoreV1().Namespaces().List(ctx, metav1.ListOptions{LabelSelector: target.RunLabel})
	if err != nil {
		return nil, fmt.Errorf("listing the namespaces of rehearsals: %w", err)
	}
	for _, one := range all.Items {
		if strings.HasPrefix(one.Name, rehearse.NamePrefix) {
			names = append(names, one.Name)
		}
	}
	return names, nil
}

func TestHealthyVaultUpgradesAndRollsBack(t *testing.T) {
	vault := find(t)
	user := granted.For(t, vault, access.UpgradeRehearse.WithKeyStore())
	limited := user.Find(t, target.Options{Namespace: vault.Namespace, CustodyEndpoint: vault.KeyStoreConfig().Endpoint})
	result := rehearsed(t, limited, rehearse.Options{Kubeconfig: harness.Kubeconfig()})
	if result.Answer != upgrade.Go || result.Outage <= 0 || result.Back.Open <= 0 {
		t.Errorf("%+v, want go, with the outage and rollback times", result)
	}
	var out strings.Builder
	if err := result.Print(&out); err != nil {
		t.Error(err)
	}
	t.Log(out.String())
	if !t.Failed() {
		followRunbook(t, vault, result.Runbook)
	}
}

// TestVaultWithManualUnsealKeys uses the common chart, with a token and an unseal key in files.
func TestVaultWithManualUnsealKeys(t *testing.T) {
	config := harness.Config(t)
	kindenv.LoadVault(t, thirdparty.Setup{}.Version())
	installed, path := thirdparty.Setups[0].ForTest(t, config)
	harness.Must(t, os.WriteFile(filepath.Join(filepath.Dir(path), "shares"), []byte(installed.Key+"\n"), 0o600))
	settings, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, append(settings, "sharesFile: shares\n"...), 0o600)
	}
	harness.Must(t, err)
	vault, err := target.Find(t.Context(), config, target.Options{File: path})
	harness.Must(t, err)
	result := rehearsed(t, vault, rehearse.Options{Kubeconfig: harness.Kubeconfig()})
	if result.Answer != upgrade.Go {
		t.Fatalf("%+v, want go", result)
	}
	followRunbook(t, vault, result.Runbook)
}

func TestALostPolicyIsFound(t *testing.T) {
	lost := ""
	result := rehearsed(t, find(t), rehearse.Options{Meddle: func(ctx context.Context, copied *api.Client) error {
		all, err := copied.Sys().ListPoliciesWithContext(ctx)
		if err != nil {
			return err
		}
		at := slices.IndexFunc(all, func(name string) bool { return name != "default" && name != "root" })
		if at < 0 {
			return errors.New("the stack has no policies of its own")
		}
		lost = all[at]
		return copied.Sys().DeletePolicyWithContext(ctx, lost)
	}})
	if result.Answer != upgrade.No || !strings.Contains(fmt.Sprint(result.New.Refused), fmt.Sprintf("%q", lost)) {
		t.Errorf("policy %s is lost, and the answer is %s: %v", lost, result.Answer, result.New.Refused)
	}
}

// TestEgressPolicyIsDetected adds a policy as soon as the namespace exists. It allows egress to a documentation subnet,
// which no probe covers.
func TestEgressPolicyIsDetected(t *testing.T) {
	vault := find(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	opened := make(chan error, 1)
	go func() {
		for ctx.Err() == nil {
			names, err := rehearsalNamespaces(ctx, vault.Client)
			if err != nil {
				opened <- err
				return
			}
			for _, name := range names {
				_, err := vault.Client.NetworkingV1().NetworkPolicies(name).Create(ctx, &networkingv1.NetworkPolicy{
					ObjectMeta: metav1.ObjectMeta{Name: "open"},
					Spec: networkingv1.NetworkPolicySpec{
						PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeEgress},
						Egress:      []networkingv1.NetworkPolicyEgressRule{{To: []networkingv1.NetworkPolicyPeer{{IPBlock: &networkingv1.IPBlock{CIDR: "192.0.2.0/24"}}}}},
					},
				}, metav1.CreateOptions{})
				opened <- err
				return
			}
			time.Sleep(50 * time.Millisecond)
		}
	}()
	result := rehearsed(t, vault, rehearse.Options{})
	harness.Must(t, <-opened)
	if result.Answer != upgrade.Unsure || result.SnapshotBytes != 0 || !strings.Contains(result.New.Untried, "NetworkPolicies") {
		t.Errorf("another policy allows egress, and the answer is %s, with a snapshot of %d bytes: %s", result.Answer, result.SnapshotBytes, result.New.Untried)
	}
}

func TestARestoreDrillOfTheStack(t *testing.T) {
	vault := find(t)
	if result := requireGo(t, vault, rehearse.Options{Snapshot: saveSnapshot(t, vault)}); result.Compared["policies"] == 0 {
		t.Errorf("got %+v, want the contents of the snapshot", result)
	}
}
