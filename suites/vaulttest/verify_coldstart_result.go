package vaulttest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	// backoffMargin is by how much the kubelet's next restart delay can exceed the time since the pod's start. The delay
	// doubles from 10 s, and the kubelet notices its end only at its next sync.
	backoffMargin = 20 * time.Second
	// coldStartObservation outlasts the application's first token.
	coldStartObservation = shortTokenTTL + expiryMargin
)

// coldStart is the record of an application whose pods were replaced while Vault was sealed.
type coldStart struct {
	restarted, resumed time.Time // resumed is when Vault served again
	samples            []sample
	problems           []string // for each sample, why the application did not serve the right values
	changedSecrets     []string
	logs               string
	unstable           bool // Vault kept failing after it had resumed
}

func (s sample) anyContainer(matches func(corev1.ContainerStatus) bool) bool {
	return slices.ContainsFunc(s.pods, func(pod corev1.Pod) bool {
		return slices.ContainsFunc(slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses), matches)
	})
}

func (s sample) hasStarted() bool {
	return s.anyContainer(func(c corev1.ContainerStatus) bool {
		return c.State.Running != nil || c.State.Terminated != nil || c.LastTerminationState.Terminated != nil
	})
}

func (s sample) isScheduled() bool {
	return slices.ContainsFunc(s.pods, func(pod corev1.Pod) bool { return pod.Spec.NodeName != "" })
}

// startupTime returns how long the pods took to become ready. Those of a StatefulSet may start one at a time.
func startupTime(pods []corev1.Pod) (total time.Duration) {
	for _, pod := range pods {
		for _, c := range pod.Status.Conditions {
			if c.Type != corev1.PodReady || c.Status != corev1.ConditionTrue {
				continue
			}
			took := c.LastTransitionTime.Sub(pod.CreationTimestamp.Time)
			if strings.HasPrefix(workloadOf(&pod), "statefulset/") {
				took += total
			}
			total = max(total, took)
		}
	}
	return min(total, 2*time.Minute) // an old pod may have become ready again much later
}

// dependsOnKubelet reports whether a container has exited, or none has started, so that the kubelet has to retry.
func (s sample) dependsOnKubelet() bool {
	return !s.hasStarted() || s.anyContainer(func(c corev1.ContainerStatus) bool { return exits(c) > 0 })
}

// startLimit is how long after Vault the application may begin to serve. A delay that doubles after each attempt is
// about as long as the outage has been.
func (a *App) startLimit(c coldStart) time.Duration {
	limit := c.resumed.Sub(c.restarted) + a.startup + a.ResumeWithin
	if slices.ContainsFunc(c.samples, func(s sample) bool { return s.at.After(c.resumed) && s.dependsOnKubelet() }) {
		limit += backoffMargin
	}
	return limit.Round(time.Second)
}

// recovery returns since when the application has served, or else its last problem. Until decided, more samples can
// change that.
func (a *App) recovery(c coldStart) (since time.Time, problem string, decided bool) {
	deadline := c.resumed.Add(a.startLimit(c))
	for i, s := range c.samples {
		problem = c.problems[i]
		switch {
		case problem == "" && since.IsZero():
			since = s.at
		case problem != "" && !s.inconclusive():
			since = time.Time{}
		}
		if problem == "" && s.at.Sub(latest(since, c.resumed)) >= coldStartObservation {
			return since, "", true
		}
		overdue := s.at.Sub(deadline)
		if problem != "" && (since.IsZero() && overdue > 0 || overdue > coldStartObservation+sampleTimeout) {
			return time.Time{}, problem, true
		}
	}
	return since, problem, false
}

func (a *App) evaluateColdStart(c coldStart) (o outcome) {
	add := func(problem Problem, h hint, detail string) {
		o.findings = append(o.findings, a.finding(coldStartStep, problem, h, a.secrets.redact(strings.TrimSpace(detail))))
	}
	sealed := slices.DeleteFunc(slices.Clone(c.samples), func(s sample) bool { return !s.at.Before(c.resumed) })
	last := c.samples[len(c.samples)-1]
	if !slices.ContainsFunc(sealed, sample.isScheduled) {
		add(NotTested, unscheduled, "no new pod was scheduled while Vault was sealed; "+c.problems[0])
		return o
	}
	if !slices.ContainsFunc(sealed, sample.hasStarted) {
		pods := sealed[slices.IndexFunc(sealed, sample.isScheduled)].pods
		a.note("in ColdStart, no container started before Vault resumed: " + kube.DescribePod(&pods[0]))
	}
	if len(c.changedSecrets) > 0 {
		add(SecretChanged, overwritesSecret, "secret "+strings.Join(c.changedSecrets, ", ")+" was overwritten or deleted")
		if a.stopCheckingValues(c.changedSecrets...) {
			return o // the samples were compared with values that are no longer right
		}
	}
	since, problem, _ := a.recovery(c)
	o.lag = max(0, since.Sub(c.resumed))
	switch {
	case problem != "" && last.listErr != nil:
		add(NotTested, unobserved, problem)
	case problem != "" && c.unstable:
		add(NotTested, unstableVault, problem)
	case problem != "":
		add(NotStarted, givesUpAtStart, fmt.Sprintf("Vault resumed %s after the restart, and %s later, %s\n  %s",
			elapsed(c.restarted, c.resumed), a.startLimit(c), problem, c.logs))
	case a.idle && !a.usedVault && len(a.served) == 0 && since.Before(c.resumed):
		add(NotReached, neverUsesVault, "it also started and served while Vault was sealed")
	}
	var wrong wrongResponses
	for _, s := range c.samples {
		for _, r := range s.serving() {
			for _, path := range a.Paths {
				wrong.add(s.at, a.wrongValue(path, r.bodies[path], s.at))
			}
		}
	}
	detail, _ := wrong.take(c.restarted)
	if detail != "" {
		add(WrongValue, startsWithoutSecret, detail)
	}
	return o
}
