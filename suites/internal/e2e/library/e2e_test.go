//go:build e2e

// Package library tests the restart gates and the promises of package vaulttest on the kind cluster.
package library

import (
	"context"
	"fmt"
	"os"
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

func TestMain(m *testing.M) { os.Exit(vaulttest.Main(m, vaulttest.Options{Keep: true})) }

func TestAFailoverVerifiesEveryPromise(t *testing.T) {
	result := vaulttest.Shared(t).Inject(t, vaulttest.DeleteActive, idle)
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

func TestRestartIsRefusedWithoutTheTLSSecret(t *testing.T) {
	g, vault := NewWithT(t), vaulttest.Shared(t)
	secrets := vault.Target.Client.CoreV1().Secrets(vault.Target.Namespace)
	secret, err := secrets.Get(t.Context(), "vault-server-tls", metav1.GetOptions{})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(secrets.Delete(t.Context(), secret.Name, metav1.DeleteOptions{})).To(Succeed())
	t.Cleanup(func() {
		secret.ResourceVersion = ""
		g.Expect(secrets.Create(context.Background(), secret, metav1.CreateOptions{})).NotTo(BeNil())
	})

	stopped := &stoppable{T: t}
	var test sync.WaitGroup
	test.Go(func() { vault.Inject(stopped, vaulttest.RestartAll, idle) })
	test.Wait()
	t.Log(stopped.message)
	g.Expect(stopped.message).To(MatchRegexp("restart gate OPS-23 failed.*Secret .*vault-server-tls"))
	g.Expect(vault.Target.State(t.Context())).To(vaultmatch.BeHealthy(vault.Target))
}
