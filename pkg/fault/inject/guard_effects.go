package inject

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
)

// statusLag is how long the consequences of a fault may take to appear in a pod's status and in the samples.
const statusLag = 5 * time.Second

// effect is what one of the run's own faults may do to Vault's pods. It explains their state until Vault has
// recovered, or the next fault begins.
type effect struct {
	// terminates selects the pods that may be deleted or lose their node, and disturbs those that may crash or seal.
	terminates, disturbs func(corev1.Pod) bool
	ended                time.Time // zero while the fault is in effect
	superseded           bool
}

// effects distinguishes the consequences of the run's faults from other failures.
type effects struct {
	// lenient counts the callers of AllowDeletions, and recovering the trials that wait for Vault.
	lenient, recovering atomic.Int32

	mu  sync.Mutex
	all []*effect
	// active counts the faults in effect, and inSteps those of them that are stepwise.
	active, inSteps int
	latest          string // describes the latest fault; empty before the first
}

// supersede ends the excuses of the past faults, unless one is still in effect. A stepwise fault has none of its own.
func (e *effects) supersede() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.active == e.inSteps {
		for _, earlier := range e.all {
			earlier.superseded = true
		}
	}
}

// stepwise is a fault that consists only of faults that each announce their pods. The other pods are watched until
// their turn.
type stepwise interface{ Stepwise() }

func (e *effects) begin(f fault.Fault) (end func()) {
	e.supersede()
	e.mu.Lock()
	defer e.mu.Unlock()
	own := &effect{terminates: mayTerminate(f), disturbs: func(p corev1.Pod) bool { return disturbs(f, p.Name) }}
	_, inSteps := f.(stepwise)
	if inSteps {
		e.inSteps++
	} else {
		e.all = append(e.all, own)
	}
	e.latest = f.Kind() + " of " + f.Target()
	e.active++
	return sync.OnceFunc(func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		own.ended = time.Now()
		e.active--
		if inSteps {
			e.inSteps--
		}
	})
}

// announce implements fault.Env.OnRestart.
func (e *effects) announce(selects func(corev1.Pod) bool, deletes bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	terminates := func(p corev1.Pod) bool { return deletes && selects(p) }
	e.all = append(e.all, &effect{terminates: terminates, disturbs: selects, ended: time.Now()})
}

func (e *effects) begun() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.latest != ""
}

func (e *effects) inEffect() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.active > 0
}

// underway reports whether a fault is in effect, or Vault is recovering from one.
func (e *effects) underway() bool { return e.inEffect() || e.recovering.Load() > 0 }

// excuses lists what may happen to a pod without stopping the run.
type excuses struct {
	deletion, nodeLoss, failure bool
	// during describes the current fault. It is empty between two faults.
	during string
}

func (e *effects) excuse(pod corev1.Pod) (x excuses) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.all = slices.DeleteFunc(e.all, func(old *effect) bool { return old.superseded && time.Since(old.ended) > statusLag })
	for _, own := range e.all {
		terminates := own.terminates(pod)
		x.deletion = x.deletion || terminates && !own.superseded
		x.nodeLoss = x.nodeLoss || terminates
		x.failure = x.failure || terminates || own.disturbs(pod)
	}
	if e.active > 0 || e.recovering.Load() > 0 {
		x.during = e.latest
	} else if e.latest == "" || e.lenient.Load() > 0 {
		x.deletion, x.nodeLoss = true, true
	}
	return x
}

// disturbs reports whether a fault can make Vault crash or seal in a pod that it does not terminate, for example
// through a liveness probe. An unknown fault can do that to any pod.
func disturbs(f fault.Fault, pod string) bool {
	switch f := f.(type) {
	case *fault.PodDelete, *fault.AllPodsDelete, *fault.NodeDrain, *fault.PowerOff, *fault.ProcessKill, *fault.ProcessEnd,
		*fault.CrashLoop, *fault.DiskFull, *fault.KeyServiceOutage, *fault.CustodyLoss, *fault.CustodyOutage,
		*fault.LabelTamper, *fault.PatchDenied:
		return false
	case interface{ Unwrap() fault.Fault }:
		return disturbs(f.Unwrap(), pod)
	case interface{ Unwrap() []fault.Fault }:
		return slices.ContainsFunc(f.Unwrap(), func(part fault.Fault) bool { return disturbs(part, pod) })
	}
	pods, limited := fault.PodsOf(f)
	return !limited || slices.Contains(pods, pod)
}
