package fence

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/registrar"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
)

// result of a round.
type result struct {
	desired map[string]string // desired label by pod; omitted if unknown
	problem problem
	again   time.Duration // pause before the next round
}

// seen is the result of reading a pod.
type seen struct {
	pod kube.Pod
	err error
}

// round reads labels, then gathers evidence, then writes, in this order.
func (f *Fence) round(ctx context.Context) result {
	verify := f.wroteOwn
	f.wroteOwn = false
	announced := f.o.Registration.Said()
	all := f.hint.Load() || f.leading || announced.On()
	began := time.Now()
	pods := f.read(ctx, all)
	f.carrier.seen(pods[f.o.Pod])

	e := f.evidence(ctx, announced, pods[f.o.Pod].pod.Labels[Label] == "true")
	if e.solo && !f.maybeLabelled(pods) {
		e.problem = problem{}
	}
	f.lead(e.active)
	now := f.o.Registration.Said() // includes what sys/health reported
	if now.Seq != announced.Seq || e.active && !all {
		// Vault announced a change meanwhile, or the hint was late and the other pods were not read.
		f.wroteOwn = verify
		return result{again: 0}
	}
	if left := keepLabelFor(now, pods[f.o.Pod].pod); e.notActive && left > 0 {
		return result{again: left}
	}
	f.lastAnnouncement = now.Seq
	r := result{desired: f.desired(e, pods[f.o.Pod].pod), problem: f.failed(pods), again: every}
	if e.problem.kind != "" {
		r.problem = e.problem
	}
	if e.solo {
		r.again = backOff // with peer timeouts, the normal interval would exceed maxRoundGap
	}
	if e.silent && now.On() && time.Since(now.At) < activationTimeout {
		r.again = activationPoll
	}
	if time.Since(began) > roundLimit {
		r.again = 0
		return r
	}
	wrong, wait := f.wrong(pods, r.desired, verify)
	r.again = min(r.again, wait)
	f.repair(ctx, f.withOtherLabels(wrong, pods, now), e, &r)
	f.reportPending(r.desired[f.o.Pod], now)
	if f.wroteOwn && verify {
		// Another writer keeps setting the label; do not race with it.
		f.wroteOwn, r.again = false, every
	}
	return r
}

// change of one pod's labels.
type change struct {
	pod kube.Pod
	to  map[string]string
}

// wrong returns the changes that are due now, and the delay until the next one. The local pod's label may have to
// wait, unless this round verifies the previous write. Other pods' labels change after it.
func (f *Fence) wrong(pods map[string]seen, desired map[string]string, verify bool) (wrong []change, wait time.Duration) {
	wait = every
	for name, want := range desired {
		s := pods[name]
		if s.err != nil || f.right(s.pod, want) {
			delete(f.wrongSince, name)
			if s.err == nil && name == f.o.Pod {
				f.carrier.active = want
			}
			continue
		}
		if _, known := f.wrongSince[name]; !known {
			f.wrongSince[name] = time.Now()
		}
		if left := time.Until(f.due(name, want, verify)); left > 0 {
			wait = min(wait, left)
			continue
		}
		if name == f.o.Pod && want == "true" && f.o.Registration != nil {
			s.pod.ResourceVersion = "" // see "Ordering" in doc.go
		}
		wrong = append(wrong, change{s.pod, map[string]string{Label: want}})
	}
	// Concurrent writes can arrive in either order, and leave the Service without an endpoint.
	own := slices.IndexFunc(wrong, func(c change) bool { return c.pod.Name == f.o.Pod })
	if own >= 0 {
		return []change{wrong[own]}, wait
	}
	return wrong, wait
}

// due returns the earliest time at which a pod's label is written.
func (f *Fence) due(name, want string, verify bool) time.Time {
	switch {
	case name != f.o.Pod:
		return f.labeledAt.Add(peerDelay)
	case want == "true" && f.o.Registration == nil && !verify:
		return f.activeSince.Add(grace)
	}
	return time.Time{}
}

// right reports whether the label has the desired value. A missing label counts as false, except on the local pod
// when the fence publishes its labels.
func (f *Fence) right(p kube.Pod, want string) bool {
	if f.o.Registration != nil && p.Name == f.o.Pod {
		return p.Labels[Label] == want
	}
	return (p.Labels[Label] == "true") == (want == "true")
}

// lead records when the local Vault became active.
func (f *Fence) lead(active bool) {
	if active && !f.leading {
		f.activeSince = time.Now()
		f.labeledAt = f.activeSince // without a registrar, Vault has just labeled its pod
	}
	if !active {
		f.solo = soloStreak{}
	}
	f.leading = active
}

// desired returns the labels implied by the evidence. A standby determines only its own label.
func (f *Fence) desired(e evidence, own kube.Pod) map[string]string {
	switch {
	case e.problem.kind != "":
		return nil
	case e.active:
		d := map[string]string{}
		for _, pod := range f.o.Pods {
			d[pod] = fmt.Sprint(pod == f.o.Pod)
		}
		return d
	case e.notActive && own.Terminating && own.Labels[Label] == "true":
		return nil // until the successor has the label; see doc.go
	case e.notActive:
		return map[string]string{f.o.Pod: "false"}
	}
	return nil
}

// keepLabelFor returns how much longer a Vault that stepped down keeps its label; see doc.go.
func keepLabelFor(announced registrar.Said, own kube.Pod) time.Duration {
	if !announced.Off() || announced.Labels[registrar.Sealed] != "false" || own.Labels[Label] != "true" {
		return 0
	}
	return successorWait - time.Since(announced.At)
}

// handedOver reports whether a pod left its label for this one to clear.
func (f *Fence) handedOver(p kube.Pod, e evidence) bool {
	return p.Terminating || f.o.Registration != nil && slices.Contains(e.voters, p.Name) && time.Since(f.activeSince) < successorWait
}

// read reads the local pod, or all pods concurrently.
func (f *Fence) read(ctx context.Context, all bool) map[string]seen {
	var mu sync.Mutex
	out := map[string]seen{}
	var wg sync.WaitGroup
	for _, name := range f.o.Pods {
		if !all && name != f.o.Pod {
			continue
		}
		wg.Go(func() {
			p, err := f.o.Kube.Pod(ctx, name)
			mu.Lock()
			defer mu.Unlock()
			out[name] = seen{p, err}
		})
	}
	wg.Wait()
	return out
}

// maybeLabelled reports whether another pod has the label, or could not be read.
func (f *Fence) maybeLabelled(pods map[string]seen) bool {
	for name, s := range pods {
		if name != f.o.Pod && (s.pod.Labels[Label] == "true" || s.err != nil && kube.Kind(s.err) != kube.Kind(kube.ErrNotFound)) {
			return true
		}
	}
	return false
}

// failed counts and returns read failures. A missing pod is not a failure, because it has no label.
func (f *Fence) failed(pods map[string]seen) (t problem) {
	for _, s := range pods {
		if s.err != nil && kube.Kind(s.err) != kube.Kind(kube.ErrNotFound) {
			t = f.note(s.err)
		}
	}
	return t
}

// note counts one failed call.
func (f *Fence) note(err error) problem {
	if errors.Is(err, context.Canceled) {
		return problem{} // shutting down
	}
	kind := kube.Kind(err)
	f.o.Board.LabelFailed(kind)
	return problem{kind: kind, text: err.Error()}
}

// repair writes the changes concurrently.
func (f *Fence) repair(ctx context.Context, wrong []change, e evidence, r *result) {
	errs := make([]error, len(wrong))
	var wg sync.WaitGroup
	for i, c := range wrong {
		wg.Go(func() { errs[i] = f.o.Kube.SetLabels(ctx, c.pod, c.to) })
	}
	wg.Wait()
	for i, c := range wrong {
		to, active := c.to[Label]
		if c.pod.Name == f.o.Pod && active {
			// Recheck immediately: after a lost response the write may or may not have happened.
			f.wroteOwn, f.labeledAt, r.again = true, time.Now(), 0
		}
		switch {
		case errs[i] != nil:
			r.problem = f.note(errs[i])
		case f.carried(c):
			f.published(ctx, c, e)
		case to == "false" && f.handedOver(c.pod, e):
			delete(f.wrongSince, c.pod.Name) // the end of a handover, which is no repair
		default:
			f.repaired(ctx, c.pod, to, e)
		}
	}
}
