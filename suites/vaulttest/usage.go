package vaulttest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/onsi/ginkgo/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
)

// usage coordinates the tests that share a Vault.
type usage struct {
	turn        chan struct{}            // full while a test injects a fault or changes the cluster
	holder      atomic.Pointer[string]   // the name of that test
	unreachable atomic.Bool              // Unreachable is in effect
	observer    atomic.Pointer[observer] // of the running measurement
	tenants     map[string]Tenant        // by name; guarded by turn
	forwards    sync.Map                 // the set of the open *forward
	written     sync.Map                 // the set of the policies' paths that tests wrote with Vault.Client
}

// forward is an open port-forward to an application. workload is as workloadOf returns it.
type forward struct{ test, namespace, workload string }

func newUsage() *usage { return &usage{turn: make(chan struct{}, 1), tenants: map[string]Tenant{}} }

// nameOf returns "", which contains every test, in Ginkgo: one process runs only one spec at a time.
func nameOf(t T) string {
	if named, ok := t.(interface{ Name() string }); ok && ginkgo.CurrentSpecReport().LeafNodeType == 0 {
		return named.Name()
	}
	return ""
}

// within reports whether t is the named test or one of its subtests.
func within(t T, test string) bool { return test == "" || strings.HasPrefix(nameOf(t)+"/", test+"/") }

// holds reports whether it is already the turn of t, as in Scenario.During.
func (u *usage) holds(t T) bool {
	holder := u.holder.Load()
	return holder != nil && within(t, *holder)
}

// inTurn runs an operation while no other test injects a fault or changes the cluster.
func (u *usage) inTurn(ctx context.Context, t T, operation func(context.Context) error) error {
	if !u.holds(t) {
		select {
		case u.turn <- struct{}{}:
		case <-ctx.Done():
			return fmt.Errorf("waiting for another test's fault: %w", ctx.Err())
		}
		u.holder.Store(new(nameOf(t)))
		defer func() { u.holder.Store(nil); <-u.turn }()
	}
	return operation(ctx)
}

// change is must for an operation that a fault would break, or that would disturb a measurement.
func (v *Vault) change(t T, what string, operation func(context.Context) error) {
	t.Helper()
	v.must(t, what, func(ctx context.Context) error { return v.usage.inTurn(ctx, t, operation) })
}

// disrupt is change for an operation that injects faults.
func (v *Vault) disrupt(t T, what string, operation func(context.Context) error) {
	t.Helper()
	v.requireStarted(t)
	if v.usage.holds(t) {
		operation = func(context.Context) error {
			return errors.New("this test's previous call has not returned yet: combine faults with Overlap or Sequence")
		}
	}
	v.change(t, what, operation)
}

// atEndOf runs a cleanup when t ends or the scope closes. Closing the scope reports its error. An object that
// the cleanup keeps is only logged.
func (v *Vault) atEndOf(t T, cleanup func(context.Context) error) {
	once := v.scope.later(func(ctx context.Context) error { return owned.Warn(cleanup(ctx)) })
	t.Cleanup(func() { _ = v.usage.inTurn(v.scope.ctx, t, func(context.Context) error { return once() }) })
}

// recordWrite notes a request that writes a policy, so that the cleanup does not attribute the change to an operator.
func (u *usage) recordWrite(request *http.Request) {
	path := strings.Replace(strings.TrimPrefix(request.URL.Path, "/v1/"), "sys/policy/", policiesPath, 1)
	if request.Method != http.MethodGet && strings.HasPrefix(path, policiesPath) {
		u.written.Store(path, nil)
	}
}

func (u *usage) wrote(path string) bool {
	_, found := u.written.Load(path)
	return found
}

// addTenant reserves a name and a namespace until t ends.
func (u *usage) addTenant(ctx context.Context, t T, name string, tenant Tenant) error {
	for other, live := range u.tenants {
		if other == name || live.Namespace == tenant.Namespace {
			return fmt.Errorf("tenant %q in namespace %s is still in use: choose another name and namespace", other, live.Namespace)
		}
	}
	u.tenants[name] = tenant
	t.Cleanup(func() { _ = u.inTurn(ctx, t, func(context.Context) error { delete(u.tenants, name); return nil }) })
	return nil
}

// renewalTime returns how long it takes until every token of the tenants of t has been renewed or has expired.
func (u *usage) renewalTime(t T) (longest time.Duration) {
	for _, tenant := range u.subjectOf(t).tenants {
		if ttl := tenant.state.tokenTTL; ttl > 0 {
			longest = max(longest, ttl+expiryMargin)
		}
	}
	return longest
}

// subjectOf returns the tenants and the forwarded namespaces of t and its parents.
func (u *usage) subjectOf(t T) (s subject) {
	for _, tenant := range u.tenants {
		if within(t, tenant.state.test) {
			s.tenants = append(s.tenants, tenant)
		}
	}
	for key := range u.forwards.Range {
		if f := key.(*forward); within(t, f.test) {
			s.namespaces = append(s.namespaces, f.namespace)
		}
	}
	return s
}

// applicationOf returns a function that reports whether a pod is in the namespace of a tenant of t or its parents, or
// belongs to a workload to which they forward a port. The rest of that workload's namespace may belong to others.
func (u *usage) applicationOf(t T) func(corev1.Pod) bool {
	tenants := u.subjectOf(t).tenants
	var forwards []*forward
	for key := range u.forwards.Range {
		if f := key.(*forward); within(t, f.test) {
			forwards = append(forwards, f)
		}
	}
	return func(pod corev1.Pod) bool {
		inTenant := func(tenant Tenant) bool { return tenant.Namespace == pod.Namespace }
		forwarded := func(f *forward) bool { return f.namespace == pod.Namespace && f.workload == workloadOf(&pod) }
		return slices.ContainsFunc(tenants, inTenant) || slices.ContainsFunc(forwards, forwarded)
	}
}
