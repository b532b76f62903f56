//go:build e2e

package size

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

// maxUnsettled is how often in a row a Vault may fail to settle. After that, the trials no longer wait for it.
const maxUnsettled = 2

// degradedHold limits a fault that Vault may never recover from by itself.
const degradedHold = 30 * time.Second

// measurement is the result of one trial.
type measurement struct {
	cell
	n int
	measure.Injection
	// successor is the active pod after the trial.
	successor string
	// log has the lines of all pods, from shortly before the fault.
	log        podLog
	contention float64
	took       time.Duration
	// err is the reason why the trial does not count.
	err error
}

// trial injects one fault into one Vault, as soon as all Vaults are idle.
func (r *figuresRun) trial(ctx context.Context, s *subject, f faultName, n int) (m measurement) {
	start := time.Now()
	m = measurement{cell: cell{r.size, s.name, f}, n: n}
	m.err = r.settleAll(ctx, s)
	if m.err == nil {
		m.err = s.inject(ctx, &m)
	}
	m.took = time.Since(start)
	return m
}

// settleAll keeps the work of one Vault out of the trial of the other. It returns an error if next did not settle.
func (r *figuresRun) settleAll(ctx context.Context, next *subject) error {
	var settling sync.WaitGroup
	for _, s := range r.subjects {
		if s.unsettled == maxUnsettled {
			continue
		}
		settling.Go(func() {
			before := s.restored
			active, err := s.settle(ctx)
			if err != nil {
				s.unsettled++
				r.b.Error(err)
				return
			}
			s.unsettled = 0
			if before != "" && before != active.Pod.Name {
				progress("%s %s: %s took over from %s between trials", r.size, s.name, active.Pod.Name, before)
			}
		})
	}
	settling.Wait()
	if next.unsettled > 0 {
		return errors.New("no fault was injected, because Vault was not healthy and idle")
	}
	return nil
}

// inject runs the library's trial, waits until Vault is idle again, and completes m.
func (s *subject) inject(ctx context.Context, m *measurement) error {
	start := time.Now()
	stopFollowing := s.followLogs(ctx, s.restored)
	s.restored = ""
	var fallback, err error
	choose, hold := s.plan(m.fault, func(instead string) { fallback = errors.New(instead) })
	m.Injection, err = s.load.Inject(ctx, choose, hold...)
	m.log = stopFollowing()
	if m.At.IsZero() {
		return err
	}
	if err == nil {
		active, settleErr := s.settle(ctx)
		m.successor, err = active.Pod.Name, settleErr
	}
	m.log = merge(m.log, s.readLogs(ctx, start))
	m.contention = s.load.Contention(m.At, time.Now())
	if m.Outage.Open {
		err = errors.Join(err, errors.New("the outage had not ended when the trial did"))
	}
	return errors.Join(err, fallback)
}

// plan returns a fault that hits the active pod, as in the checks RES-01, RES-02, RES-03, RES-05 and RES-08. A fault
// that must be undone is held until clients are served. notCrashed is called if the pods could shut down cleanly.
func (s *subject) plan(f faultName, notCrashed func(string)) (faulttest.Choose, []func(context.Context) error) {
	switch f {
	case deletion:
		return vaulttest.DeleteActive, nil
	case kill:
		return vaulttest.KillActive, nil
	case drain:
		start := time.Now()
		choose := func(now faulttest.State) (fault.Fault, error) {
			return &fault.NodeDrain{Env: now.Faults, Node: now.Active.Pod.Spec.NodeName, Pods: now.Selector}, nil
		}
		hold := func(ctx context.Context) error { return s.awaitService(ctx, "", start) }
		return choose, []func(context.Context) error{hold}
	case partition:
		var isolated string
		choose := func(now faulttest.State) (fault.Fault, error) {
			isolated = now.Active.Pod.Name
			return partitionZone(now), nil
		}
		hold := func(ctx context.Context) error { return s.awaitService(ctx, isolated, time.Now()) }
		return choose, []func(context.Context) error{hold}
	case stall:
		return s.degrade(catalog.StalledDisk)
	case block:
		return s.degrade(catalog.BlockedPort)
	default:
		return func(now faulttest.State) (fault.Fault, error) {
			all := &fault.AllPodsDelete{Env: now.Faults, OnFallback: notCrashed}
			for _, p := range now.Pods {
				all.Pods = append(all.Pods, p.Pod.Name)
			}
			return all, nil
		}, nil
	}
}

// degrade holds a fault of RES-17 until a successor serves the clients, or for degradedHold.
func (s *subject) degrade(kind catalog.Name) (faulttest.Choose, []func(context.Context) error) {
	var victim string
	choose := func(now faulttest.State) (fault.Fault, error) {
		victim = now.Active.Pod.Name
		return kind.On(now, now.Active, 2*failoverTimeout)
	}
	hold := func(ctx context.Context) error {
		held, cancel := context.WithTimeout(ctx, degradedHold)
		defer cancel()
		_ = s.awaitService(held, victim, time.Now()) // without a successor, the outage lasts as long as the fault
		return ctx.Err()
	}
	return choose, []func(context.Context) error{hold}
}

func partitionZone(now faulttest.State) fault.Fault {
	zone := &fault.ZonePartition{Env: now.Faults, Zone: now.Active.Zone, Duration: 2 * failoverTimeout}
	for _, p := range now.Pods {
		if p.Zone == zone.Zone {
			zone.Inside = append(zone.Inside, p.Pod.Name)
		} else {
			zone.Outside = append(zone.Outside, p.Pod.Name)
		}
	}
	return zone
}

func (m measurement) name() string { return fmt.Sprintf("%s %s %s #%d", m.size, m.vault, m.fault, m.n) }

func (m measurement) failed() int { return m.Operations.Total - m.Operations.OK }

// takeovers returns each time at which a pod acquired the lock after the fault.
func (m measurement) takeovers() []time.Time { return m.log.times(lockAcquired, m.At) }

// election returns the seconds from the fault's impact until a pod acquired the lock, if the logs show that. Vault
// still serves requests while a fault is being injected, so the impact is the start of the outage.
func (m measurement) election() (seconds float64, known bool) {
	takeovers := m.takeovers()
	if len(takeovers) == 0 {
		return 0, false
	}
	impact := m.At
	if m.Outage.Start.After(m.At) && m.Outage.Start.Before(takeovers[0]) {
		impact = m.Outage.Start
	}
	return takeovers[0].Sub(impact).Seconds(), true
}

// String returns the trial's line. The times with a plus sign are relative to the fault.
func (m measurement) String() string {
	if m.At.IsZero() {
		return fmt.Sprintf("%s: not injected, took %.1f s", m.name(), m.took.Seconds())
	}
	outage, election := "no outage", "unknown"
	if m.Outage.Length() > 0 {
		outage = fmt.Sprintf("outage %.2f s from %s in %d part(s)",
			m.Outage.Length().Seconds(), clock(m.Outage.Start), len(m.Outages))
	}
	if seconds, known := m.election(); known {
		election = fmt.Sprintf("%.2f s", seconds)
	}
	return fmt.Sprintf("%s: fault at %s, %s, %d failed, %s -> %s, election %s, elected %s, routed %s, "+
		"%d leader change(s), contention %.1f, prober late %d ms, took %.1f s",
		m.name(), clock(m.At), outage, m.failed(), m.Active, m.successor, election, phase(m.Phases.Elected),
		phase(m.Phases.Routed), len(m.takeovers()), m.contention, m.Lateness.Milliseconds(), m.took.Seconds())
}

func phase(ms *float64) string {
	if ms == nil {
		return "unknown"
	}
	return fmt.Sprintf("+%.2f s", *ms/1000)
}
