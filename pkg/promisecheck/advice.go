package promisecheck

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// This file derives the fix of a violation from the record. It never changes the cause, which acceptances refer to.

// withFix returns a finding with another fix.
func withFix(f report.Finding, fix string) report.Finding {
	f.Advice = new(*f.Advice)
	f.Advice.Fix = fix
	return f
}

// explain adds to a lapse of the re-unseal promise why its pod was not unsealed, as far as the record shows that.
func (u *unsealing) explain(l *lapse) {
	probe := timeline.LivenessProbe
	if l.exits[timeline.StartupProbe] > l.exits[probe] {
		probe = timeline.StartupProbe
	}
	var problem, fix string
	switch {
	case l.finding.Cause == returnsEmpty.Cause:
		l.finding = withFix(l.finding, emptyPodFix(u.events, l.pod))
		return
	case l.exits[probe] > 0:
		l.evidence = fmt.Sprintf("its %s restarted it %s", probe, times(l.exits[probe]))
		problem = probeRestartsTitle(probe)
		fix = "Make the " + probe + " succeed on a sealed Vault, for example with " +
			"/v1/sys/health?standbyok=true&sealedcode=200&uninitcode=200, or remove it."
		if l.finding.Cause == failsToStart.Cause {
			fix = "Vault never responded before the restart. Give it more time with the failureThreshold of " +
				"a startup probe, and read what it waited for in the log of the previous container."
		}
	case l.exits[timeline.OOMKill] > 0:
		l.evidence = "it ran out of memory " + times(l.exits[timeline.OOMKill])
		problem = outOfMemoryTitle
		fix = "Raise the memory limit of the Vault container."
	case l.exits[""] > 1 && l.finding.Cause == staysSealed.Cause:
		l.evidence = "its container restarted " + times(l.exits[""])
		problem = restartsTitle
		fix = "Find the reason for the restarts, such as a liveness probe, in the events of pod " +
			l.pod + " and in the log of its previous container."
	default:
		return
	}
	l.finding.Advice = &report.Advice{Rank: 2, Problem: problem, Fix: fix}
}

// emptyPodFix returns the fix for a pod that returned without its data.
func emptyPodFix(events []timeline.Event, pod string) string {
	volume := "Find out why pod " + pod + " lost its data: it must be on a PVC that nothing clears at startup."
	claim, known := timeline.SettingOf(events, timeline.SettingDataClaim)
	if claim != "" {
		volume = fmt.Sprintf("Vault's data is on a PVC (volume %s), so find what cleared or replaced it in pod %s, "+
			"such as an init container or the entrypoint.", claim, pod)
	} else if known {
		volume = "Keep Vault's data on a PVC."
	}
	return strings.TrimSpace(volume + " " + RejoinFix(events, pod))
}

// RejoinFix returns the fix for an empty pod that did not join the Raft cluster. It returns "" if Vault has other
// storage, or if the record does not have its retry_join blocks.
func RejoinFix(events []timeline.Event, pod string) string {
	joins, known := timeline.SettingOf(events, timeline.SettingRetryJoin)
	hosts := slices.Compact(strings.Split(joins, ","))
	isSelf := func(host string) bool {
		name, _, _ := strings.Cut(host, ".")
		// The entrypoint of HashiCorp's chart replaces these words by the pod's own name and address.
		return slices.Contains([]string{pod, "HOSTNAME", "POD_IP"}, name) || vaulthcl.IsLoopback(host)
	}
	others := slices.DeleteFunc(slices.Clone(hosts), isSelf)
	switch {
	case !known:
		return ""
	case joins == "":
		return "Add a retry_join block for each pod, so that an empty pod joins the others."
	case len(others) == 0:
		return fmt.Sprintf("The retry_join of pod %s leads only to the pod itself (%s): add a block for each other pod.",
			pod, english.List(hosts))
	}
	return fmt.Sprintf("The retry_join of pod %s already has %s: read in the pod's log why it did not join.",
		pod, english.ListFirst(others, 3))
}

// explain describes why a Service does not follow the active pod, as the end of a sentence, and returns the finding.
func (r *routing) explain(service string) (string, report.Finding) {
	leader := r.leader()
	labeled := r.subjects(timeline.Label, "true")
	var labels string
	if r.selectsLabel(service) && !slices.Equal(labeled, []string{leader}) {
		labels = " and the active label was on " + podList(labeled)
	}
	stray := r.latest[timeline.Endpoints][service].Detail
	selector := r.latest[timeline.Selector][service]
	foreign := r.foreignEndpoints(service)
	switch {
	case stray != "":
		return " through EndpointSlice " + stray, withFix(RoutingLost, StraySlice(stray))
	case len(foreign) > 0:
		return ", of which " + podList(foreign) + " did not belong to this Vault", withFix(RoutingLost, OtherPodsFix)
	case r.activeClusters() > 1:
		finding := RoutingLost
		finding.Advice = r.secondCluster()
		return labels, finding
	case leader == "":
		return labels, withFix(RoutingLost, "Read in the logs of the active pods why the former leader did not step down.")
	case selector.Value != "" && !slices.Contains(selectedPods(selector), leader):
		return labels, withFix(RoutingLost, SelectorFix(selector))
	case labels != "" && slices.Contains(labeled, leader):
		return labels, withFix(RoutingLost, "The active pod has the label, but so has another pod. Read in that pod's log "+
			"why it did not remove the label, and check that nothing else sets it.")
	case labels != "":
		return labels, withFix(RoutingLost, "Pod "+leader+" did not get the active label. Read its log for errors of "+
			"service_registration, such as a missing permission to patch pods, and check that nothing else sets the label.")
	case !slices.Contains(r.endpoints(service), leader):
		return "", withFix(RoutingLost, fmt.Sprintf("Find out why pod %s was no endpoint of Service %s: "+
			"it must be Ready while it is active, and match the selector.", leader, service))
	}
	return "", withFix(RoutingLost, fmt.Sprintf("Find out why Service %s kept %s as an endpoint: "+
		"its selector or the readiness probe must exclude a pod that is not active.", service, podList(r.otherEndpoints(service))))
}

// OtherPodsFix is the fix for a Service that also selects the pods of another Vault or application.
const OtherPodsFix = "Add a label that only this Vault's pods have to the Service's selector."

// foreignEndpoints returns the pods behind a Service that the run never saw among Vault's. An address without a pod's
// name may be that of a deleted one.
func (r *replay) foreignEndpoints(service string) []string {
	return slices.DeleteFunc(r.endpoints(service), func(pod string) bool {
		return net.ParseIP(pod) != nil || r.vaultPods()[pod]
	})
}

// vaultPods returns the names of Vault's pods in the entire record.
func (r *replay) vaultPods() map[string]bool {
	if r.pods == nil {
		r.pods = map[string]bool{}
		for _, e := range r.events {
			if slices.Contains([]timeline.Kind{timeline.Leader, timeline.Label, timeline.Seal, timeline.Process}, e.Kind) {
				r.pods[e.Subject] = true
			}
		}
	}
	return r.pods
}

// selectsLabel reports whether a Service may route by the active label. One with an endpoint that lacks it does not.
func (r *replay) selectsLabel(service string) bool {
	unlabeled := func(pod string) bool { return r.value(timeline.Label, pod) == "absent" }
	return r.value(timeline.Service, service) == timeline.ActiveOnly && !slices.ContainsFunc(r.endpoints(service), unlabeled)
}

func selectedPods(selector timeline.Event) []string {
	return strings.FieldsFunc(selector.Detail, func(c rune) bool { return c == ',' })
}

func describeSelector(e timeline.Event) string {
	return fmt.Sprintf("the selector of Service %s has %s, which matches %s", e.Subject, e.Value, podList(selectedPods(e)))
}

// SelectorFix returns the fix for the Service of a [timeline.Selector] event.
func SelectorFix(e timeline.Event) string {
	return "Apart from the active label, select only labels that every Vault pod has: " + describeSelector(e) + "."
}

// emptySelectors describes the Services that select no pod, as the end of a sentence.
func emptySelectors(events []timeline.Event) (text string) {
	for _, e := range events {
		if e.Kind == timeline.Selector && e.Detail == "" {
			text += "; " + describeSelector(e)
		}
	}
	return text
}

func podList(names []string) string { return cmp.Or(strings.Join(names, " and "), "no pod") }

// activeClusters counts the cluster IDs of the active pods.
func (r *replay) activeClusters() int {
	ids := map[string]bool{}
	for _, pod := range r.subjects(timeline.Leader, "active") {
		if id := r.value(timeline.Cluster, pod); id != "" {
			ids[id] = true
		}
	}
	return len(ids)
}

// secondClusterAdvice returns nil if all pods reported the same cluster ID.
func secondClusterAdvice(events []timeline.Event) *report.Advice {
	found, _ := history.Clusters(events)
	if len(found) == 0 {
		return nil
	}
	pod, since := found[0].Key, found[0].At
	what := fmt.Sprintf("Pod %s has reported a second cluster ID since %s.", pod, clock(since))
	wasEmpty := slices.ContainsFunc(events, func(e timeline.Event) bool {
		return e.Kind == timeline.Seal && e.Subject == pod && e.Detail == timeline.NotInitialized && e.At.Before(since)
	})
	if wasEmpty {
		what = fmt.Sprintf("Pod %s started without data, and was initialized with a second cluster ID by %s.", pod, clock(since))
	}
	return &report.Advice{
		Rank: 1, Problem: secondVaultTitle,
		Cost: "Clients reach two Vaults with different data and keys.",
		Fix: what + " Stop the Job, sidecar or script that runs `vault operator init`, and check that it did not " +
			"overwrite the stored unseal keys. It must never initialize a pod once the Vault exists.",
	}
}

// advise returns the fix for the violated guarantees, or nil if the violation page shows the cause.
func (j Judgement) advise(events []timeline.Event) *report.Advice {
	if advice := secondClusterAdvice(events); advice != nil {
		return advice
	}
	const stop = "Stop storing new secrets in this Vault. "
	if older, _ := history.Indexes(events); len(older) > 0 {
		return &report.Advice{Fix: fmt.Sprintf(stop+"Pod %s had older Raft data at %s than before: "+
			"find what restored or replaced its data.", older[0].Key, clock(older[0].At))}
	}
	if j.Linear.Verdict == history.Violation {
		return nil
	}
	return &report.Advice{Fix: stop + "Find what changed its data at the time of the first violation, such as a " +
		"restored snapshot or volume. " + history.File + " has every request and response."}
}

// ByReadiness is the detail of a [timeline.Service] event for a Service that selects all pods, of which only the active
// one is Ready.
const ByReadiness = "by-readiness"

// ReadinessFix is the fix for wrong endpoints of such a Service.
const ReadinessFix = "The Service follows the readiness probe, which did not follow the change of the active pod in " +
	"time. Lower its periodSeconds and failureThreshold, for example to 2 each."

// readinessExplains reports whether only a readiness probe can have made the endpoints of a Service wrong.
func (r *replay) readinessExplains(service string) bool {
	stray := r.latest[timeline.Endpoints][service].Detail
	return r.latest[timeline.Service][service].Detail == ByReadiness && r.leader() != "" && stray == "" &&
		len(r.foreignEndpoints(service)) == 0
}

func (r *replay) describeReadiness(service string) (string, report.Finding) {
	text := fmt.Sprintf("pod %s was active, but Service %s routed by readiness to %s",
		r.leader(), service, podList(r.endpoints(service)))
	return text, withFix(RoutingLost, ReadinessFix)
}

// ReplaceKeysFix is the end of a fix for disclosed keys or a disclosed root token.
const ReplaceKeysFix = "To make the disclosed values useless, rotate the encryption key, rekey Vault two minutes " +
	"later, and give the new keys to the unsealer. Keep the old keys, because earlier " +
	"snapshots need them. Then revoke the root token with -mode=orphan, which keeps its child " +
	"tokens but not its leases."
