package vaulttest

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// failover is a Vault that is down for 3 s after its fault.
type failover struct{ at, undone atomic.Pointer[time.Time] }

const failoverTime = 3 * time.Second

func (f *failover) Inject(ctx context.Context, _ Fault, during ...func(context.Context) error) (faulttest.Injection, error) {
	time.Sleep(3*time.Second + time.Millisecond)
	at := time.Now()
	f.at.Store(&at)
	err := during[0](ctx)
	f.undone.Store(new(time.Now()))
	time.Sleep(5 * time.Second)
	outage := probe.Window{Start: at, End: at.Add(failoverTime)}
	return faulttest.Injection{Kind: "partition", Target: "zone-a", At: at, Outage: outage}, err
}

func (f *failover) Served(since time.Time) bool {
	return time.Since(since) > failoverTime+probe.ServedFor
}

// client fails for the given time after the fault, or until the undo.
func (f *failover) client(outage time.Duration, fail func(context.Context) error) *application {
	return &application{log: timeline.New(nil), timeout: 30 * time.Second, call: func(ctx context.Context) error {
		if at := f.at.Load(); at != nil && f.undone.Load() == nil && time.Since(*at) < outage {
			return fail(ctx)
		}
		return nil
	}}
}

func refuse(context.Context) error { return errors.New("local node\nnot active") }

func TestApplicationOutage(t *testing.T) {
	hang := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	block := func(context.Context) error { time.Sleep(20 * time.Second); return nil }
	for name, c := range map[string]struct {
		outage            time.Duration
		fail              func(context.Context) error
		withVault, inTime bool
		message           string
	}{
		"unaffected":          {0, refuse, true, true, "out for 0s, and Vault for 3s"},
		"follows Vault":       {failoverTime, refuse, true, true, "most often with: local node not active"},
		"times out":           {failoverTime, hang, true, true, "out for 4.1s"},
		"slow to reconnect":   {15 * time.Second, refuse, false, true, "out for 15s, and Vault for 3s"},
		"ignores its context": {failoverTime, block, false, true, "out for 20.05s"},
		"never reconnects":    {time.Hour, refuse, false, false, "out for at least 30s, without recovering, and Vault for 3s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, f := NewWithT(t), &failover{}
			result, err := f.client(c.outage, c.fail).measure(t.Context(), f, nil)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(RecoverWithVault(2*time.Second).Match(result)).To(Equal(c.withVault), "%s: %s", name, result)
			g.Expect(RecoverWithin(time.Minute).Match(result)).To(Equal(c.inTime), "%s: %s", name, result)
			g.Expect(RecoverWithin(0).FailureMessage(result)).To(ContainSubstring(c.message), name)
		})
	}
}

func TestFaultIsUndoneIfTheApplicationPanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, f := NewWithT(t), &failover{}
		app := f.client(time.Hour, func(context.Context) error { panic("nil secret") })
		g.Expect(func() { _, _ = app.measure(t.Context(), f, nil) }).To(PanicWith("nil secret"))
		g.Expect(f.undone.Load()).NotTo(BeNil())
	})
}

func TestApplicationMustWorkBeforeTheFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app := &application{log: timeline.New(nil), timeout: time.Minute, call: refuse}
		NewWithT(t).Expect(app.awaitReady(t.Context())).To(MatchError(ContainSubstring("without any fault")))
	})
}
