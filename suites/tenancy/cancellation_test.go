package tenancy

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// stepCheck runs stepUnderTest as a check, because the complete checks require Terraform and a tenant cluster.
var (
	stepCheck     = conformance.Check{ID: "TEST-01", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Assertion: "test", Source: "test", Observe: "test"}
	stepUnderTest func(context.Context, *conformance.Case) error

	_ = conformance.Assert(stepCheck, conformance.Conformance, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
		return r.ObservationError(stepUnderTest(ctx, r))
	})
)

func TestObservedFailureSurvivesCancellation(t *testing.T) {
	login := attempt{what: "another account", mount: "m", role: "r"}
	for name, c := range map[string]struct {
		step   func(context.Context, *conformance.Case, *Env) error
		reason string
	}{
		"TEN-01": {func(ctx context.Context, r *conformance.Case, e *Env) error {
			_, err := e.tryUnauthorized(ctx, r, login, login)
			return err
		}, "another account got a token"},
		"TEN-07": {func(ctx context.Context, r *conformance.Case, e *Env) error {
			_, err := tryCrossAccess(ctx, r, conformance.Observe(e.Door.Client("token")), e.A, e.B)
			return err
		}, "/data/app got status 200"},
		"TEN-08": {func(ctx context.Context, r *conformance.Case, e *Env) error {
			o := e.try(ctx, login)
			o.began = o.began.Add(-time.Minute) // well before the partition ends
			(&apiOutage{logins: &flow{outcomes: []outcome{o}}, reads: &flow{}}).endPartition(ctx, r)
			return e.try(ctx, login).err
		}, "want Vault to fail closed"},
		"TEN-09": {func(ctx context.Context, r *conformance.Case, e *Env) error {
			return replied(tryForbidden(ctx, r, conformance.Observe(e.Door.Client("token")), e.A))
		}, "with the provisioner token got status 200"},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			resultAfter := func(status int) (report.Check, error) {
				ctx, env := cancelAfterFirstResponse(t, status)
				stepUnderTest = func(ctx context.Context, r *conformance.Case) error { return c.step(ctx, r, env) }
				return newEvaluator(t).Evaluate(ctx, stepCheck.ID)
			}
			g.Expect(resultAfter(http.StatusOK)).To(And(HaveField("Status", report.Failed), HaveField("Reason", ContainSubstring(c.reason))))
			g.Expect(resultAfter(http.StatusForbidden)).To(And(HaveField("Status", report.Inconclusive), HaveField("Reason", ContainSubstring("was stopped"))))
		})
	}
}

// cancelAfterFirstResponse starts a fake Vault that responds once with status, and cancels the context on the next request.
func cancelAfterFirstResponse(t *testing.T, status int) (context.Context, *Env) {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	var responded atomic.Bool
	vault := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if responded.Swap(true) {
			cancel()
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, `{"auth": {"client_token": "token"}, "data": {"key": "value"}}`)
	}))
	t.Cleanup(vault.Close)
	dial := func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", vault.Listener.Addr().String())
	}
	ingressClient, err := tenancy.Through(ingress.Route{Host: "127.0.0.1", Passthrough: true, Entries: []ingress.Entry{{Name: "vault", DialTLS: dial}}},
		vault.Client().Transport.(*http.Transport).TLSClientConfig)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	t.Cleanup(ingressClient.Close)
	return ctx, &Env{Door: ingressClient, A: tenancy.NewTenant("a"), B: tenancy.NewTenant("b")}
}

// newEvaluator returns an evaluator for a fake cluster that has only Vault's StatefulSet.
func newEvaluator(t *testing.T) *run.Evaluator {
	mux := http.NewServeMux()
	mux.HandleFunc("/version", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"major": "1", "minor": "34", "gitVersion": "v1.34.0"}`)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	set := &appsv1.StatefulSet{Namespace: "vault", Name: "vault"}
	set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault"}}
	evaluator, err := run.NewEvaluator(t.Context(), &target.Target{
		Config: &rest.Config{Host: server.URL}, Client: fake.NewClientset(set),
		Namespace: set.Namespace, StatefulSet: set.Name, Container: "vault", Selector: labels.Everything(),
	}, conformance.Options{}, run.Clients{})
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return evaluator
}
