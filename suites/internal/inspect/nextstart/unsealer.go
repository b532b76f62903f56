package nextstart

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

// The reasons for which an unsealer leaves a restarted pod sealed.
var (
	unsealerDown = conformance.Cause{
		ID: "unsealer-cannot-start", Risk: conformance.RiskOutage, Problem: "The unsealer does not run",
		Fix: "Restore what the unsealer's pod needs, and check that it starts, before any Vault pod restarts.",
	}
	unsealerMissesPods = conformance.Cause{
		ID: "unsealer-misses-sealed-pods", Risk: conformance.RiskOutage, Problem: "The unsealer cannot reach a sealed pod",
		Fix: "Connect the unsealer to each pod by its name in a headless Service with publishNotReadyAddresses: true.",
	}
	unsealerBlocked = conformance.Cause{
		ID: "unsealer-traffic-blocked", Risk: conformance.RiskOutage, Problem: "The NetworkPolicies block the unsealer",
		Fix: "Allow the unsealer's pods to use DNS and to connect to the API port of the Vault pods.",
	}
	unsealerDenied = conformance.Cause{
		ID: "unsealer-lacks-permission", Risk: conformance.RiskOutage, Problem: "The unsealer may not run commands in Vault's pods",
		Fix: "Grant the unsealer's ServiceAccount create on pods/exec in Vault's namespace.",
	}
	keysDenied = conformance.Cause{
		ID: "unsealer-may-not-read-keys", Risk: conformance.RiskOutage, Problem: "The unsealer may not read its keys",
		Fix: "Grant the unsealer's ServiceAccount get on that Secret.",
	}
	unsealerNotRecreated = conformance.Cause{
		ID: "drain-removes-unsealer", Risk: conformance.RiskOutage,
		Fix: "Run the unsealer as a Deployment that can move to another node, or as a sidecar of Vault.",
	}
	// TooFewKeys means that the unsealer or the keys file has fewer valid keys than the threshold.
	TooFewKeys = conformance.Cause{
		ID: "unsealer-lacks-keys", Risk: conformance.RiskOutage, Problem: "Too few unseal keys are available",
		Fix: "Provide as many current unseal keys as the threshold requires. A rekey invalidates the old ones.",
	}
)

// Unsealer is a workload, or a part of Vault's pod, that submits unseal keys. It holds them, so it must not be logged or
// stored.
type Unsealer struct {
	// Name is a name such as "CronJob vault/unseal" or "container unsealer".
	Name string
	// Template is the unsealer's own pod template, including its namespace. It is empty if Local is true.
	Template corev1.PodTemplateSpec
	Local    bool

	pod podspec.Pod
	// containers are those that unseal, or all if none is recognized.
	containers []corev1.Container
	// state has what the workload shows about its pods.
	state []obstacle
	// notRecreated is why the unsealer does not survive the drain or loss of its node, or "". node may be unknown.
	notRecreated, node string
	// returnsWithNode means that its controller starts it again when node is back.
	returnsWithNode bool
}

// obstacle is a reason why an unsealer fails. One that is not certain is only a warning.
type obstacle struct {
	cause   conformance.Cause
	text    string
	certain bool
}

// Unsealers are the unsealers of a Vault, which may share the pods or the keys among them.
type Unsealers struct {
	All []*Unsealer
	// unread explains why a workload is not in All.
	unread Report

	start  *Start
	target *target.Target
	traits target.Traits
}

// ReadUnsealers reads the unsealers that discovery found. The result is empty for auto-unseal and for vaultproof's
// sidecar, which have their own checks.
func (s *Start) ReadUnsealers(ctx context.Context, t *target.Target, traits target.Traits) *Unsealers {
	all := &Unsealers{start: s, target: t, traits: traits}
	if traits.Unsealer == "" || traits.AutoUnseal() || t.SidecarContainer != "" || s.workload.replicas == 0 {
		return all
	}
	for _, name := range traits.UnsealerWorkloads {
		switch u, err := readUnsealer(ctx, t, name, traits.UnsealEvery); {
		case err != nil:
			all.unread.optional("the unsealer", "read "+name.String(), err)
		case u != nil:
			all.add(ctx, u, u.Template.Namespace, u.Template.Spec)
		case t.InManifests(): // other manifests may have it
		case name.Kind != "": // without a kind, the text may not be a reference at all
			all.unread.WarnOf(uncertain(withFix(unsealerDown, "Restore it, or correct unsealer in the target file.")),
				"the target file names %s as the unsealer, which does not exist in this cluster", name)
		}
	}
	if len(traits.UnsealerWorkloads) == 0 && !traits.UnsealerHidden {
		all.add(ctx, &Unsealer{Local: true}, s.Namespace, s.Spec)
	}
	return all
}

// add reads the objects of an unsealer, and finds its containers. It ignores Vault's pod if none of them unseals.
func (all *Unsealers) add(ctx context.Context, u *Unsealer, namespace string, spec corev1.PodSpec) {
	u.pod = podspec.Pod{Namespace: namespace, Spec: spec, Contents: map[podspec.Object]podspec.Content{}}
	for _, ref := range podspec.References(spec, namespace) {
		if _, done := u.pod.Contents[ref.Object]; done || ref.HasVariable() {
			continue
		}
		content := podspec.Get(ctx, all.target.Client, ref.Object)
		if all.target.InManifests() {
			content = orAbsent(ctx, all.target, ref.Object, content)
		}
		u.pod.Contents[ref.Object] = content
	}
	for i, c := range slices.Concat(spec.Containers, spec.InitContainers) {
		endsBeforeVault := u.Local && i >= len(spec.Containers) && c.RestartPolicy == nil
		if evidence, _ := u.pod.Unseals(c); evidence != "" && !endsBeforeVault {
			u.containers = append(u.containers, c)
		}
	}
	switch {
	case u.Local && len(u.containers) == 0:
		return
	case u.Local:
		u.Name = "container " + u.containers[0].Name
	case len(u.containers) == 0:
		u.containers = spec.Containers
	}
	all.All = append(all.All, u)
}

// optional records a failed request that the documented roles may not permit, such as one in another namespace. A
// denial must not make the check inconclusive, because that would block every restart.
func (r *Report) optional(what, request string, err error) {
	if target.Denied(err) {
		r.NotTested("could not check %s: %v", what, requestFailed(request, err))
	} else {
		r.Unchecked(what, requestFailed(request, err))
	}
}

// Check verifies that the unsealers can start, and together reach every pod while it is sealed.
func (all *Unsealers) Check(ctx context.Context) Report {
	r := all.unread
	all.checkVolatileKeys(ctx, &r)
	all.warnAboutReplacedKeys(ctx, &r)
	type finding struct {
		obstacle
		unsealer string
	}
	var down, misses []finding
	reached, unknown := map[string]bool{}, len(all.All) < len(all.traits.UnsealerWorkloads)
	for _, u := range all.All {
		stopped := false
		for _, o := range append(all.startObstacles(ctx, &r, u), all.secretObstacles(ctx, &r, u)...) {
			down, stopped = append(down, finding{o, u.Name}), stopped || o.certain
		}
		if stopped {
			continue
		}
		route := all.route(ctx, &r, u)
		unknown = unknown || route.unknown
		for _, pod := range route.pods {
			reached[pod] = true
		}
		if route.obstacle != nil {
			misses = append(misses, finding{*route.obstacle, u.Name})
		}
	}
	var missed []string
	for _, pod := range all.start.pods() {
		if !reached[pod.Name] {
			missed = append(missed, pod.Name)
		}
	}
	harmless := unknown || len(missed) == 0
	if harmless {
		misses = nil
	} else if len(reached) > 0 && len(down) == 0 {
		text := fmt.Sprintf("it has no working address for %s", english.ListFirst(missed, 5))
		misses = []finding{{obstacle{unsealerMissesPods, text, !slices.ContainsFunc(all.All, (*Unsealer).opaque)}, all.All[0].Name}}
	}
	// One unsealer that may work is enough.
	proven := !harmless && !slices.ContainsFunc(misses, func(f finding) bool { return !f.certain })
	for _, f := range slices.Concat(down, misses) {
		if f.certain && proven {
			r.failFor(f.cause, Seal, f.unsealer, "%s, so a restarted pod stays sealed", f.text)
		} else {
			r.WarnOf(uncertain(f.cause), "%s: %s, so it may not unseal a restarted pod", f.unsealer, f.text)
		}
	}
	if u := all.lostWithNode(); u != nil { // a defect would block the faults, which spare it; see Record
		r.WarnOf(unsealerNotRecreated, "%s: %s, so restarted pods stay sealed after its node is drained or lost",
			u.Name, u.notRecreated)
	}
	return r
}

// lostWithNode returns the only unsealer if it does not survive the drain or loss of its node, and otherwise nil.
func (all *Unsealers) lostWithNode() *Unsealer {
	if len(all.All) != 1 || len(all.traits.UnsealerWorkloads) > 1 || all.All[0].notRecreated == "" {
		return nil
	}
	u, vault := all.All[0], all.start.Spec
	if u.returnsWithNode && u.node == cmp.Or(vault.NodeName, vault.NodeSelector[corev1.LabelHostname]) {
		return nil // no Vault pod starts while that node is gone
	}
	return u
}

// Record adds an unsealer that is lost with its node to the record of a run, because the run's faults spare it. The
// run then reports the re-unseal promise as violated.
func (all *Unsealers) Record(log *timeline.Log) {
	if u := all.lostWithNode(); u != nil {
		log.Append(timeline.Event{Kind: timeline.Setting, Subject: timeline.SettingUnsealerNode, Value: u.node, Detail: u.Name})
	}
}

// UnsealerDefects returns the proven defects of the workloads that unseal Vault. It ignores every failed request, because
// its callers may lack the permissions to follow an unsealer.
func UnsealerDefects(ctx context.Context, t *target.Target, traits target.Traits, log *timeline.Log) []assess.Defect {
	if len(traits.UnsealerWorkloads) == 0 {
		return nil
	}
	start, err := ReadManifests(ctx, t)
	if err != nil {
		return nil
	}
	all := start.ReadUnsealers(ctx, t, traits)
	all.Record(log)
	return all.Check(ctx).Defects
}

// opaque reports whether the unsealer runs a program that may use its addresses and keys in any way.
func (u *Unsealer) opaque() bool {
	return slices.ContainsFunc(u.containers, func(c corev1.Container) bool { return !u.pod.UnsealsDirectly(c) })
}

// script returns the commands of a container with the files that they name, without comments and messages.
func (u *Unsealer) script(c corev1.Container) string {
	files, _ := u.pod.MountedFiles(c)
	files = slices.DeleteFunc(files, func(f podspec.File) bool { return f.InSecret() && !f.IsScript() })
	text := podspec.WithScripts(podspec.CommandLines(c), files)
	return inertText.ReplaceAllString(strings.ReplaceAll(text, "\\\n", " "), " ")
}

// uncertain returns the cause of a warning about an unsealer. Its text replaces the headline of the proven defect, and
// its ID lets the advice after a restart refer to it.
func uncertain(cause conformance.Cause) conformance.Cause {
	if !strings.HasPrefix(cause.ID, conformance.UnsealerCausePrefix) {
		cause.ID = conformance.UnsealerCausePrefix + cause.ID
	}
	cause.Problem = ""
	return cause
}
