//go:build e2e

// Package library tests the restart preconditions, the promises and the combined faults of package vaulttest on the kind
// cluster, also from another module.
package library

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"testing"

	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/vaultmatch"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

func idle(context.Context) error { return nil }

// startOnKind locks the cluster only until t ends, because some tests run another process that needs the lock.
func startOnKind(t *testing.T) *vaulttest.Vault {
	return vaulttest.Start(t, vaulttest.Options{Keep: true})
}

func TestAFailoverVerifiesEveryPromise(t *testing.T) {
	result := startOnKind(t).Inject(t, vaulttest.DeleteActive, idle)
	NewWithT(t).Expect(result).To(vaulttest.KeepPromises(report.Routing, report.Reunseal, report.Custody, report.Writes))
}

// stoppable keeps the message with which the library stops a test.
type stoppable struct {
	*testing.T
	message string
}

func (s *stoppable) Fatalf(format string, args ...any) {
	s.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// failureOf returns the message with which the library stops a test, or "".
func failureOf(t *testing.T, test func(vaulttest.T)) string {
	stopped := &stoppable{T: t}
	var running sync.WaitGroup
	running.Go(func() { test(stopped) })
	running.Wait()
	t.Log(stopped.message)
	return stopped.message
}

func TestRestartIsRefusedWithoutTheTLSSecret(t *testing.T) {
	g, vault := NewWithT(t), startOnKind(t)
	secrets := vault.Target.Client.CoreV1().Secrets(vault.Target.Namespace)
	secret, err := secrets.Get(t.Context(), "vault-server-tls", metav1.GetOptions{})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(secrets.Delete(t.Context(), secret.Name, metav1.DeleteOptions{})).To(Succeed())
	t.Cleanup(func() {
		secret.ResourceVersion = ""
		g.Expect(secrets.Create(context.Background(), secret, metav1.CreateOptions{})).NotTo(BeNil())
	})

	message := failureOf(t, func(t vaulttest.T) { vault.Inject(t, vaulttest.RestartAll, idle) })
	g.Expect(message).To(MatchRegexp("restart precondition OPS-23 failed.*Secret .*vault-server-tls"))
	g.Expect(vault.Target.State(t.Context())).To(vaultmatch.BeHealthy(vault.Target))
}
