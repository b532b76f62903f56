//go:build e2e

package e2e

import (
	"context"
	"os/exec"
	"strings"
	"testing"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/chaosmesh"
	"github.com/vaultproof/vaultproof/deploy/ingress/traefik"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/container"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// TestStackIsReady checks readiness independently of the deployment.
func TestStackIsReady(t *testing.T) {
	if err := stack.Ready(t.Context(), harness.Config(t), stack.Options{
		Custody: stack.Custody{Project: "unused", Audience: "unused"},
	}); err != nil {
		t.Fatal(err)
	}
}

// A pod's failure to reach the listener proves nothing if the listener is down.
func TestExternalListenerAcceptsConnections(t *testing.T) {
	place, err := container.Outside(t.Context())
	if err != nil || place == "" {
		t.Fatalf("found no listener outside the cluster (address %q, error: %v)", place, err)
	}
	// From a node, because this machine has no route to containers in a virtual machine.
	connect := "</dev/tcp/" + strings.Replace(place, ":", "/", 1)
	cmd := exec.CommandContext(t.Context(), "docker", "exec", harness.Cluster()+"-control-plane", "timeout", "10", "bash", "-c", connect)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("connecting to %s: %v: %s", place, err, out)
	}
}

// TestIngressRoutesToVault checks, independently of the deployment, that every ingress pod passes Vault's own
// certificate through.
func TestIngressRoutesToVault(t *testing.T) {
	vault, err := target.Find(t.Context(), harness.Config(t), target.Options{Namespace: stack.DefaultNamespace})
	harness.Must(t, err)
	if len(vault.CA) == 0 {
		t.Fatal("the stack publishes no CA")
	}
	harness.Must(t, traefik.Ready(t.Context(), vault.Config, traefik.Options{CA: vault.CA}))
}

// TestChaosMeshIsInstalled detects the installation as a run would.
func TestChaosMeshIsInstalled(t *testing.T) {
	found, err := chaosmesh.Detect(t.Context(), harness.Config(t))
	harness.Must(t, err)
	if found == nil {
		t.Fatal("Chaos Mesh is not installed")
	}
	t.Logf("%+v", *found)
}

// The test detects the pause by the API server not responding.
func TestAnIdleClusterIsPausedAndATestedOneIsNot(t *testing.T) {
	client := harness.Client(t)
	own, err := environment.New(environment.Options{Cluster: harness.Cluster()})
	harness.Must(t, err)
	answers := func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{Limit: 1})
		return err == nil
	}
	during := func() (answered bool) {
		if err := own.PauseDuring(t.Context(), func() error { answered = answers(); return nil }); err != nil {
			t.Fatal(err)
		}
		if !answers() {
			t.Error("the API server does not respond after PauseDuring returned")
		}
		return answered
	}
	if during() {
		t.Error("PauseDuring did not pause an idle cluster")
	}
	run := fault.Env{Client: client, Namespace: metav1.NamespaceDefault, RunID: "pause-test"}
	claim, err := run.Claim(t.Context())
	if err != nil || claim == nil {
		t.Fatalf("claiming a Vault: %v, %v", claim, err)
	}
	defer func() { _ = claim.Release(context.WithoutCancel(t.Context())) }()
	if !during() {
		t.Error("PauseDuring paused a cluster that a run is using")
	}
}

// A kubelet that is denied a PVC, because the node authorizer has not seen the pod yet, starts the pod ten seconds
// late. Secrets must remain restricted to the pod's node.
func TestNodesReadClaimsAndNothingElse(t *testing.T) {
	client := harness.Client(t)
	for resource, want := range map[string]bool{"persistentvolumeclaims": true, "secrets": false, "configmaps": false} {
		review, err := client.AuthorizationV1().SubjectAccessReviews().Create(t.Context(), &authorizationv1.SubjectAccessReview{
			Spec: authorizationv1.SubjectAccessReviewSpec{
				User: "system:node:unheard-of", Groups: []string{"system:nodes", "system:authenticated"},
				ResourceAttributes: &authorizationv1.ResourceAttributes{Namespace: stack.DefaultNamespace, Verb: "get", Resource: resource, Name: "of-no-pod"},
			},
		}, metav1.CreateOptions{})
		harness.Must(t, err)
		if review.Status.Allowed != want {
			t.Errorf("a node is allowed to get %s that none of its pods use: got %t, want %t", resource, review.Status.Allowed, want)
		}
	}
}
