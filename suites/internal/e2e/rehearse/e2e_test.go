//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/container"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/granted"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/behavior"
)

// find discovers the stack.
func find(t *testing.T) *target.Target {
	t.Helper()
	custody, err := container.Find(t.Context())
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
func rehearsed(t *testing.T, vault *target.Target, opts vaultcopy.Options) *vaultcopy.Result {
	t.Helper()
	opts.To, opts.Timeout = runningVersion(t, vault), 10*time.Minute
	before := podIdentities(t, vault)
	harness.Must(t, vaultcopy.VerifyPermissions(t.Context(), vault, opts))
	result, err := vaultcopy.Run(t.Context(), vault, opts)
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
		if strings.HasPrefix(one.Name, vaultcopy.NamePrefix) {
			names = append(names, one.Name)
		}
	}
	return names, nil
}

// awaitNamespaces returns the namespaces of rehearsals as soon as there are count of them.
func awaitNamespaces(ctx context.Context, client kubernetes.Interface, count int) (names []string, err error) {
	err = harness.Poll(ctx, 20*time.Millisecond, 2*time.Minute, func(ctx context.Context) error {
		names, err = rehearsalNamespaces(ctx, client)
		if err == nil && len(names) != count {
			return fmt.Errorf("the namespaces of rehearsals are %v, want %d", names, count)
		}
		return err
	})
	return names, err
}

func TestHealthyVaultUpgradesAndRollsBack(t *testing.T) {
	vault := find(t)
	user := granted.For(t, vault, access.UpgradeRehearse.WithKeyStore())
	limited := user.Find(t, target.Options{Namespace: vault.Namespace, CustodyEndpoint: vault.KeyStoreConfig().Endpoint})
	// The shipped policy does not allow this write, so it shows that the command has the copy's root token.
	const command = `curl --fail --silent --show-error --noproxy '*' --cacert "$VAULT_CACERT" \
		--header "X-Vault-Token: $VAULT_TOKEN" --data '{"policy": "# empty"}' "$VAULT_ADDR/v1/sys/policies/acl/only-in-the-copy"`
	opts := vaultcopy.Options{Test: vaultcopy.Command(command, t.Output())}
	result := rehearsed(t, limited, opts)
	if result.Compared[string(behavior.Capabilities)] == 0 || result.Compared["your test"] == 0 {
		t.Errorf("compared %v, want requests to both versions and the command", result.Compared)
	}
	harness.Must(t, vault.WithRoot(t.Context(), func(ctx context.Context, root *api.Client) error {
		policies, err := root.Sys().ListPoliciesWithContext(ctx)
		if slices.Contains(policies, "only-in-the-copy") {
			t.Error("the command wrote to the original")
		}
		return err
	}))
	if result.Report().Answer() != report.Go || result.Outage <= 0 || result.Back.Open <= 0 {
		t.Errorf("%+v, want go, with the outage and rollback times", result)
	}
	harness.Must(t, report.Summary(t.Output(), result.Report()))
	back, err := runbook.Of(t.Context(), limited, result.Back.Image, harness.Kubeconfig())
	harness.Must(t, err)
	if !t.Failed() {
		followRunbook(t, vault, append([]runbook.Step{back.Before()}, back.Back()...))
	}
}

// TestEgressPolicyIsDetected adds a policy as soon as the namespace exists. It allows egress to a documentation subnet,
// which no probe covers.
func TestEgressPolicyIsDetected(t *testing.T) {
	vault := find(t)
	open := &networkingv1.NetworkPolicy{Name: "open", Spec: networkingv1.NetworkPolicySpec{
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeEgress},
		Egress:      []networkingv1.NetworkPolicyEgressRule{{To: []networkingv1.NetworkPolicyPeer{{IPBlock: &networkingv1.IPBlock{CIDR: "192.0.2.0/24"}}}}},
	}}
	opened := make(chan error, 1)
	go func() {
		names, err := awaitNamespaces(t.Context(), vault.Client, 1)
		if err == nil {
			_, err = vault.Client.NetworkingV1().NetworkPolicies(names[0]).Create(t.Context(), open, metav1.CreateOptions{})
		}
		opened <- err
	}()
	result := rehearsed(t, vault, vaultcopy.Options{})
	harness.Must(t, <-opened)
	if result.Report().Answer() != report.CannotTell || result.SnapshotBytes != 0 || !strings.Contains(result.New.Untried, "NetworkPolicies") {
		t.Errorf("another policy allows egress, and the answer is %s, with a snapshot of %d bytes: %s", result.Report().Answer(), result.SnapshotBytes, result.New.Untried)
	}
}
