package vaulttest

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// phase is a part of a proxy's fault.
type phase struct {
	mode     probe.ProxyMode
	duration time.Duration
}

// reading has the counts of a proxy at one time, and its mode from then on.
type reading struct {
	probe.ProxyCounts
	mode probe.ProxyMode
	at   time.Time
}

// proxyFault takes the proxies of applications through phases, and reads their counts each second.
type proxyFault struct {
	name   string
	apps   []*App
	phases []phase

	mu       sync.Mutex
	readings map[*App][]reading
	errs     map[*App]error
}

// newProxyFault starts to count the applications' usual traffic.
func newProxyFault(ctx context.Context, name string, apps []*App, phases []phase) *proxyFault {
	f := &proxyFault{name: name, apps: apps, phases: phases, readings: map[*App][]reading{}, errs: map[*App]error{}}
	f.enter(ctx, probe.ProxyForwards)
	return f
}

// choose returns the fault, which stays in its first phase until play is called.
func (f *proxyFault) choose(faulttest.State) (fault.Fault, error) {
	var names []string
	for _, a := range f.apps {
		names = append(names, a.Name)
	}
	return &fault.Func{
		Name: f.name, Of: strings.Join(names, ", "),
		Do: func(ctx context.Context) (string, error) {
			f.enter(ctx, f.phases[0].mode)
			return "the proxies have confirmed the fault", nil
		},
		Undo: func(ctx context.Context) error {
			f.enter(ctx, probe.ProxyForwards)
			return nil
		},
	}, nil
}

func (f *proxyFault) duration() (total time.Duration) {
	for _, p := range f.phases {
		total += p.duration
	}
	return total
}

// play returns at the end of the last phase.
func (f *proxyFault) play(ctx context.Context) {
	for i, p := range f.phases {
		if i > 0 {
			f.enter(ctx, p.mode)
		}
		for end := time.Now().Add(p.duration); ; f.enter(ctx, p.mode) {
			left := time.Until(end)
			err := timeline.Sleep(ctx, min(left, time.Second))
			if err != nil {
				return
			}
			if left <= time.Second {
				break
			}
		}
	}
}

// enter changes the mode of each proxy. An error affects only the result of that application.
func (f *proxyFault) enter(ctx context.Context, mode probe.ProxyMode) {
	f.mu.Lock()
	defer f.mu.Unlock()
	readings, errs := make([]reading, len(f.apps)), make([]error, len(f.apps))
	var requests sync.WaitGroup
	for i, a := range f.apps {
		readings[i].mode = mode
		if a.proxy.untrusted && mode != probe.ProxyForwards {
			readings[i].mode = probe.ProxyRefuses
		}
		requests.Go(func() {
			readings[i].ProxyCounts, errs[i] = a.proxy.set(ctx, readings[i].mode)
			readings[i].at = time.Now()
		})
	}
	requests.Wait()
	for i, a := range f.apps {
		f.errs[a] = cmp.Or(f.errs[a], errs[i])
		f.readings[a] = append(f.readings[a], readings[i])
	}
}
