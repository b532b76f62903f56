package vaultmatch_test

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vaultmatch"
)

// This example deletes the active pod and expects a standby to take over and receive client traffic within seconds.
func Example() {
	var t *testing.T // of the test
	g, ctx := gomega.NewWithT(t), t.Context()
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	g.Expect(err).NotTo(gomega.HaveOccurred())
	vault, err := target.Find(ctx, config, target.Options{Namespace: "vault"})
	g.Expect(err).NotTo(gomega.HaveOccurred())

	old, err := vault.Active(ctx)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	err = vault.Client.CoreV1().Pods(vault.Namespace).Delete(ctx, old.Pod.Name, metav1.DeleteOptions{})
	g.Expect(err).NotTo(gomega.HaveOccurred())

	g.Eventually(ctx, vault.State).Within(10 * time.Second).WithPolling(time.Second / 2).Should(vaultmatch.HaveSuccessorOf(old.Pod.Name))
	successor, err := vault.Active(ctx)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Eventually(ctx, vault.ActiveEndpoints).Within(5 * time.Second).Should(vaultmatch.RouteOnlyTo(successor.Pod.Name))
	g.Eventually(ctx, vault.State).Within(2 * time.Minute).WithPolling(time.Second).Should(vaultmatch.BeHealthy(vault))
}

// printing is a Gomega that prints why an assertion failed, as a test would.
var printing = gomega.NewGomega(func(message string, _ ...int) { fmt.Println(message) })

// state returns the state that one pod reports.
func state(name string, active, sealed bool) target.PodState {
	return target.PodState{Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}}, Initialized: true, IsSelf: active, Sealed: sealed}
}

func ExampleHaveOneActive() {
	observe := func(context.Context) ([]target.PodState, error) { // vault.State
		return []target.PodState{state("vault-0", true, false), state("vault-1", false, false)}, nil
	}
	if printing.Eventually(context.Background(), observe).Should(vaultmatch.HaveOneActive()) {
		fmt.Println("one pod is active")
	}
	// Output: one pod is active
}

func ExampleBeUnsealed() {
	states := []target.PodState{state("vault-0", true, false), state("vault-1", false, true), state("vault-2", false, false)}
	printing.Expect(states).To(vaultmatch.BeUnsealed())
	// Output: vault-1 is sealed; want all 3 Vault pods unsealed
}

func ExampleHaveVoters() {
	servers := []target.RaftServer{{ID: "vault-0", Voter: true}, {ID: "vault-1", Voter: true}, {ID: "vault-2"}}
	printing.Expect(servers).To(vaultmatch.HaveVoters(3))
	// Output: 2 of 3 raft servers are voters, want 3; voters: vault-0, vault-1; non-voters: vault-2
}

func ExampleRouteOnlyTo() {
	endpoints := []target.Endpoint{{Service: "vault-active", Address: "10.244.1.3", Pod: state("vault-0", false, false).Pod}}
	printing.Expect(endpoints).To(vaultmatch.RouteOnlyTo("vault-1"))
	// Output: Service vault-active routes to 10.244.1.3 (vault-0), want only vault-1
}
