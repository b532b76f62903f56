//go:build e2e

package library

import (
	"bytes"
	"context"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/container"
	"github.com/vaultproof/vaultproof/pkg/vaultmatch"
)

// witnessOfScenario runs the test of testdata/scenarios that has the name of t.
func witnessOfScenario(t *testing.T) string {
	command, artifacts := compileScenarios(t, t.Name())
	harness.Must(t, command.Run())
	return requireEvidence(t, artifacts, 1)
}

func TestDrainDuringAKeyStoreOutage(t *testing.T) {
	NewWithT(t).Expect(witnessOfScenario(t)).To(MatchRegexp("were evicted.*access log: .* ended with Unavailable"))
}

func TestDrainFailsIfTheOutageIsNotInEffect(t *testing.T) {
	g := NewWithT(t)
	command, _ := compileScenarios(t, "TestDrainDuringAKeyStoreOutage")
	var output bytes.Buffer
	command.Stdout = io.MultiWriter(t.Output(), &output)
	server, err := container.Find(t.Context())
	harness.Must(t, err)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	endOutage := func(ctx context.Context) { _ = server.Admin().ClearFaults(ctx) } // a failure lets the scenario pass
	go wait.UntilWithContext(ctx, endOutage, 200*time.Millisecond)

	g.Expect(command.Run()).NotTo(Succeed())
	g.Expect(output.String()).To(MatchRegexp("the key store: no witness .* none ended with Unavailable"))
}

func TestFlappingLink(t *testing.T) {
	NewWithT(t).Expect(strings.Count(witnessOfScenario(t), "in the network namespace of pod")).To(Equal(10))
}

func TestRotationDuringAPartition(t *testing.T) {
	NewWithT(t).Expect(witnessOfScenario(t)).To(MatchRegexp("zone-partition .* serves the certificate with serial"))
}

func TestStackInItsOwnNamespace(t *testing.T) {
	g := NewWithT(t)
	module, _ := newModule(t) // it provides the sources of the images for kind
	run(t, module, "go", "test", "-v", "-timeout=0", "-ldflags=-s -w", "-run", t.Name())
	g.Expect(requireEvidence(t, filepath.Join(module, "artifacts"), 1)).To(ContainSubstring("is not active"))
	_, err := harness.Client(t).CoreV1().Namespaces().Get(t.Context(), "payments", metav1.GetOptions{})
	g.Expect(err).To(MatchError(apierrors.IsNotFound, "the namespace is gone"))

	other := startOnTheStack(t).Target
	g.Expect(other.State(t.Context())).To(vaultmatch.BeHealthy(other))
	g.Expect(other.Custody.List(t.Context())).To(And(ContainElement("vault-unseal-share-0"),
		Not(ContainElement(HavePrefix("test-payments-")))))
}

func TestSnapshot(t *testing.T) {
	g := NewWithT(t)
	var snapshot bytes.Buffer
	g.Expect(startOnTheStack(t).Snapshot(t.Context(), &snapshot)).To(Succeed())
	g.Expect(snapshot.String()).To(HavePrefix("\x1f\x8b"), "a gzip archive")
}
