package podspec

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// Trigger names what starts an action of a container.
type Trigger string

// The triggers.
const (
	Main      Trigger = "command"
	PostStart Trigger = "postStart hook"
	PreStop   Trigger = "preStop hook"
	Startup   Trigger = "startup probe"
	Readiness Trigger = "readiness probe"
	Liveness  Trigger = "liveness probe"
)

// Short returns the name without "hook" or "probe".
func (t Trigger) Short() string { return strings.Fields(string(t))[0] }

// Handlers returns the hooks and probes of a container. They share their actions with it.
func Handlers(c corev1.Container) map[Trigger]corev1.ProbeHandler {
	all, hooks := map[Trigger]corev1.ProbeHandler{}, cmp.Or(c.Lifecycle, &corev1.Lifecycle{})
	for trigger, hook := range map[Trigger]*corev1.LifecycleHandler{PostStart: hooks.PostStart, PreStop: hooks.PreStop} {
		if hook != nil {
			all[trigger] = corev1.ProbeHandler{Exec: hook.Exec, HTTPGet: hook.HTTPGet, TCPSocket: hook.TCPSocket}
		}
	}
	probes := map[Trigger]*corev1.Probe{Startup: c.StartupProbe, Readiness: c.ReadinessProbe, Liveness: c.LivenessProbe}
	for trigger, probe := range probes {
		if probe != nil {
			all[trigger] = probe.ProbeHandler
		}
	}
	return all
}

// Triggers lists all triggers.
var Triggers = []Trigger{Main, PostStart, PreStop, Startup, Readiness, Liveness}

// Command returns the words that the trigger executes in a container, if any.
func (t Trigger) Command(c corev1.Container) []string {
	if t == Main {
		return slices.Concat(c.Command, c.Args)
	}
	return cmp.Or(Handlers(c)[t].Exec, &corev1.ExecAction{}).Command
}

// CommandLines returns the command line of a container, and those of its hooks and probes, each on a line.
func CommandLines(c corev1.Container) string {
	var lines []string
	for _, trigger := range Triggers {
		if words := trigger.Command(c); trigger == Main || len(words) > 0 {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	return strings.Join(lines, "\n")
}
