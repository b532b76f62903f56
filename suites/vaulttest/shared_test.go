package vaulttest

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
)

// fakeT is a named test that records why it was stopped.
type fakeT struct {
	T
	name, fatal string
	cleanups    []func()
}

func (f *fakeT) Name() string           { return f.name }
func (f *fakeT) Helper()                {}
func (f *fakeT) Cleanup(cleanup func()) { f.cleanups = append(f.cleanups, cleanup) }

func (f *fakeT) Fatalf(format string, args ...any) {
	f.fatal = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// run returns the message with which body stopped the test, if it did.
func (f *fakeT) run(body func()) string {
	done := make(chan struct{})
	go func() { defer close(done); body() }()
	<-done
	return f.fatal
}

func (f *fakeT) end() {
	for _, cleanup := range slices.Backward(f.cleanups) {
		cleanup()
	}
}

// handle returns a Vault without a cluster.
func handle(t *testing.T) *Vault { return &Vault{scope: &scope{ctx: t.Context()}, usage: newUsage()} }

func TestNestedStartReturnsTheOpenVault(t *testing.T) {
	g, outer, subtest := NewWithT(t), handle(t), &fakeT{name: "TestShop/a"}
	defer openSession("TestShop", Options{Keep: true}, func() (*Vault, error) { return outer, nil })()

	nested := Start(subtest, Options{RecoveryTimeout: time.Second})
	g.Expect(nested.usage).To(BeIdenticalTo(outer.usage))
	g.Expect(nested.opts.RecoveryTimeout).To(Equal(time.Second))
	g.Expect(outer.opts.RecoveryTimeout).To(BeZero())
	g.Expect(subtest.run(func() { Start(subtest, Options{VaultVersion: "1.21.4"}) })).To(ContainSubstring("TestShop already uses this cluster"))
	g.Expect(findSession(&fakeT{name: "TestShopping"}, &Options{})).To(BeNil(), "another test must wait")
}

type tests func() int

func (run tests) Run() int { return run() }

func TestMainStartsVaultOnFirstUse(t *testing.T) {
	g, invalid, test := NewWithT(t), Options{Stack: "stack.yaml"}, &fakeT{name: "TestShop"}
	g.Expect(Main(tests(func() int { return 0 }), invalid)).To(BeZero())
	g.Expect(Main(tests(func() int {
		g.Expect(test.run(func() { Shared(test) })).To(ContainSubstring("set Context or Kubeconfig"))
		return 3
	}), invalid)).To(Equal(3))
	g.Expect(test.run(func() { Shared(test) })).To(ContainSubstring("call vaulttest.Main"))
}

func TestParallelTestsWaitForAFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, v, first, second := NewWithT(t), handle(t), &fakeT{name: "TestShop/a"}, &fakeT{name: "TestShop/b"}
		order := make(chan string, 4)
		note := func(what string) func(context.Context) error {
			return func(context.Context) error { order <- what; return nil }
		}
		v.atEndOf(second, note("other test"))
		v.disrupt(first, "a fault", func(context.Context) error {
			go v.disrupt(second, "a fault", note("other test"))
			go second.end()
			synctest.Wait()
			v.change(first, "starting a pod", note("during"))
			g.Expect(first.run(func() { v.disrupt(first, "a fault", succeed) })).To(ContainSubstring("has not returned"))
			order <- "undone"
			return nil
		})
		for _, want := range []string{"during", "undone", "other test", "other test"} {
			g.Expect(<-order).To(Equal(want))
		}
	})
}
