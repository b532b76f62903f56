// Package diagnose collects the log lines, Kubernetes events and container exits of a run, and explains each trial with
// those of its time. It changes no result.
package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
)

const (
	// maxEntries limits the memory of a Collector to about 30 MiB.
	maxEntries = 20_000
	// burstLength is how long similar lines are only counted. Vault logs a line for each mount that it loads.
	burstLength = time.Second
)

// Collector holds evidence in memory, where it is not yet redacted. The zero value is ready for concurrent use.
type Collector struct {
	mu       sync.Mutex
	entries  []*entry
	bursts   map[similarity]*entry
	seen     map[string]bool // events and exits, which are read repeatedly
	dropped  time.Time       // the entries up to this time are incomplete
	oomKills []report.OOMKill
}

// AddLine keeps a line of a container's log, unless it is an audit record or part of a stack trace.
func (c *Collector) AddLine(pod, container string, at time.Time, line []byte) {
	e, ok := parseLine(line)
	if !ok {
		return
	}
	e.At, e.Source, e.pod = at, pod+"/"+container, pod
	c.mu.Lock()
	defer c.mu.Unlock()
	if first := c.bursts[e.similarity()]; first != nil && at.Sub(first.At).Abs() < burstLength {
		first.Similar++
		return
	}
	c.add(&e)
}

// AddEvent keeps the latest occurrence of a Kubernetes event.
func (c *Collector) AddEvent(event corev1.Event) {
	at := cmp.Or(event.LastTimestamp.Time, event.EventTime.Time)
	if event.Series != nil {
		at = event.Series.LastObservedTime.Time
	}
	text := shorten(event.Reason+": "+event.Message, maxRawLength)
	e := entry{At: at, Source: "event " + event.InvolvedObject.Name, Text: text, kind: notice}
	if event.Type == corev1.EventTypeWarning {
		e.kind = problem
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if id := event.Name + at.String(); !c.seen[id] {
		c.add(&e)
		c.seen[id] = true
	}
}

// AddPod keeps the exits of a pod's containers. Of a pod that is not Vault's, it keeps only the OOM kills.
func (c *Collector) AddPod(pod *corev1.Pod, isVault bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, status := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		for _, exit := range []*corev1.ContainerStateTerminated{status.LastTerminationState.Terminated, status.State.Terminated} {
			if exit != nil && !c.seen[exit.ContainerID] && (isVault || kube.OOMKilled(exit)) {
				c.addExit(pod, status.Name, exit)
			}
		}
	}
}

// stopCodes are the exit codes of a container that was stopped: normally, by SIGKILL or SIGTERM, or with its node.
var stopCodes = []int32{0, 137, 143, 255}

func (c *Collector) addExit(pod *corev1.Pod, container string, exit *corev1.ContainerStateTerminated) {
	e := entry{At: exit.FinishedAt.Time, Source: pod.Name + "/" + container, pod: pod.Name, kind: stopped}
	e.Text = fmt.Sprintf("container %s of %s exited with code %d", container, pod.Name, exit.ExitCode)
	if kube.OOMKilled(exit) {
		limits := kube.Container(pod.Spec, container).Resources.Limits
		kill := report.OOMKill{At: e.At, Pod: pod.Name, Container: container, LimitBytes: limits.Memory().Value()}
		c.oomKills = append(c.oomKills, kill)
		e.kind, e.Text = oomKilled, kill.String()
	} else if !slices.Contains(stopCodes, exit.ExitCode) && pod.DeletionTimestamp == nil {
		e.kind = crashed
	}
	c.add(&e)
	c.seen[exit.ContainerID] = true
}

func (c *Collector) add(e *entry) {
	if c.seen == nil {
		c.seen, c.bursts = map[string]bool{}, map[similarity]*entry{}
	}
	if len(c.entries) == maxEntries {
		c.dropped = slices.MaxFunc(c.entries[:maxEntries/4], func(a, b *entry) int { return byTime(*a, *b) }).At
		c.entries = slices.Delete(c.entries, 0, maxEntries/4)
		clear(c.bursts)
	}
	c.entries, c.bursts[e.similarity()] = append(c.entries, e), e
}

// OOMKills returns the OOM kills since a time.
func (c *Collector) OOMKills(since time.Time) []report.OOMKill {
	c.mu.Lock()
	defer c.mu.Unlock()
	since = since.Truncate(time.Second) // the precision of a pod's status
	return slices.DeleteFunc(slices.Clone(c.oomKills), func(k report.OOMKill) bool { return k.At.Before(since) })
}

// between returns the entries of a period in time order, and whether the collector still has all of them.
func (c *Collector) between(from, to time.Time) (entries []entry, complete bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.entries {
		if !e.At.Before(from) && !e.At.After(to) {
			entries = append(entries, *e)
		}
	}
	slices.SortStableFunc(entries, byTime)
	markQuits(entries)
	return entries, from.After(c.dropped)
}

// markQuits turns the exit that follows each SIGQUIT into a stop. Its exit code is that of a crash.
func markQuits(entries []entry) {
	for _, signal := range entries {
		if signal.kind != quit {
			continue
		}
		since := signal.At.Add(-time.Second) // an exit has whole seconds
		next := slices.IndexFunc(entries, func(e entry) bool {
			return e.Source == signal.Source && (e.kind == crashed || e.kind == stopped) && e.At.After(since)
		})
		if next >= 0 && entries[next].kind == crashed {
			entries[next].kind, entries[next].Text = stopped, entries[next].Text+", because it was stopped with SIGQUIT"
		}
	}
}
