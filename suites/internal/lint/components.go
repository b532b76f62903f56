package lint

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// agentImageVariable selects the image that the injector adds to the pods of applications.
const agentImageVariable = "AGENT_INJECT_VAULT_IMAGE"

// agentCommand matches the command line of Vault Agent or Vault Proxy.
var agentCommand = regexp.MustCompile(`(^|\bvault\s+)(agent|proxy)(\s|$)`)

// component is a container in the manifests, or the agent that an injector adds.
type component struct {
	corev1.Container
	pod      corev1.PodSpec
	object   manifest.Object
	isServer bool
}

func (c component) isInjector() bool { return slices.Contains(c.Args, "agent-inject") }

func (c component) isAgent() bool {
	return agentCommand.MatchString(strings.Join(podspec.Main.Command(c.Container), " "))
}

func (c component) hasVaultImage() bool {
	repository, _ := kube.SplitTag(c.Image)
	return slices.Contains([]string{"vault", "vault-enterprise"}, path.Base(repository))
}

// version returns nil if the tag is not a version.
func (c component) version() *version.Version {
	_, tag := kube.SplitTag(c.Image)
	parsed, _ := version.ParseGeneric(tag)
	return parsed
}

// podSpecIn returns an empty spec for an object without a valid one.
func podSpecIn(o manifest.Object) corev1.PodSpec {
	for _, field := range []string{"spec.template.spec", "spec.jobTemplate.spec.template.spec", "spec"} {
		value, _, _ := unstructured.NestedFieldNoCopy(o.Object, strings.Split(field, ".")...)
		fields, _ := value.(map[string]any)
		if fields["containers"] == nil {
			continue
		}
		var pod corev1.PodSpec
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &pod); err == nil {
			return pod
		}
	}
	return corev1.PodSpec{}
}

// componentsOf returns the components by their description.
func componentsOf(set *manifest.Set) map[string]component {
	all, servers := map[string]component{}, map[string]string{}
	for _, vault := range set.Vaults() {
		servers[vault.String()] = vault.Container
	}
	for _, o := range set.Objects {
		pod := podSpecIn(o)
		for _, c := range podspec.Containers(&pod) {
			all["container "+c.Name+" of "+o.String()] = component{*c, pod, o, servers[o.String()] == c.Name}
			if image := podspec.LiteralVariable(*c, agentImageVariable); image != "" {
				// The injector bypasses the entrypoint of the image, and adds no capability.
				agent := corev1.Container{Name: "vault-agent", Image: image, Command: []string{"vault", "agent"}}
				all["the agent that "+o.String()+" injects"] = component{Container: agent, object: o}
			}
		}
	}
	return all
}

// scriptsOf returns the shell scripts in ConfigMaps by their description.
func scriptsOf(set *manifest.Set) map[string]string {
	all := map[string]string{}
	for _, o := range set.Objects {
		files, _, _ := unstructured.NestedStringMap(o.Object, "data")
		for name, text := range files {
			if o.GetKind() == "ConfigMap" && (path.Ext(name) == ".sh" || strings.HasPrefix(text, "#!")) {
				all["script "+name+" of "+o.String()] = text
			}
		}
	}
	return all
}

// compareComponents lists the changed images and scripts. It quotes no script, because one can contain a credential.
func (u *Upgrade) compareComponents(base, next *manifest.Set, changes []upgrade.Change) {
	note := func(format string, args ...any) { u.Changed = append(u.Changed, plain(fmt.Sprintf(format, args...))) }
	before, after := componentsOf(base), componentsOf(next)
	for _, name := range sets.List(sets.KeySet(before).Union(sets.KeySet(after))) {
		old, existed := before[name]
		now, exists := after[name]
		switch {
		case !exists:
			note("%s is removed, with image %s", name, old.Image)
			continue
		case !existed:
			note("%s is added, with image %s", name, now.Image)
		case old.Image != now.Image:
			note("%s: the image changes from %s to %s", name, old.Image, now.Image)
		}
		for _, trigger := range podspec.Triggers {
			if existed && !slices.Equal(trigger.Command(old.Container), trigger.Command(now.Container)) {
				note("%s: the %s changes", name, describeTrigger(trigger))
			}
		}
		if old.Image != now.Image && !now.isServer {
			u.evaluateVersion(name, old, now)
			u.evaluateImage(name, old, now, changes)
		}
	}
	oldScripts, scripts := scriptsOf(base), scriptsOf(next)
	for _, name := range slices.Sorted(maps.Keys(scripts)) {
		if scripts[name] != oldScripts[name] {
			note("%s changes", name)
		}
	}
}

func describeTrigger(trigger podspec.Trigger) string {
	if trigger == podspec.Main {
		return "start script"
	}
	return string(trigger)
}

// evaluateVersion warns about the new version of an agent or an injector. old is empty if it is added.
func (u *Upgrade) evaluateVersion(name string, old, now component) {
	isAgent := now.hasVaultImage() && now.isAgent()
	if !isAgent && !now.isInjector() {
		return
	}
	u.Untested = append(u.Untested, plain(name))
	from, to := old.version(), now.version()
	server, _ := version.ParseGeneric(u.To)
	var risk string
	switch {
	case to == nil:
		risk = "the tag of " + now.Image + " is not a version, so it was not evaluated"
	case from != nil && to.LessThan(from):
		risk = fmt.Sprintf("it is downgraded from %s to %s", from, to)
	case isAgent && server != nil && server.LessThan(version.MajorMinor(to.Major(), to.Minor())):
		risk = fmt.Sprintf("its version %s is from a later release line than the server's %s", to, server)
	case from != nil && from.Major() != to.Major():
		risk = fmt.Sprintf("it moves to a new major version, from %s to %s", from, to)
	default:
		return
	}
	u.ClientFindings = append(u.ClientFindings, Finding{
		Check: upgrade.NextStartID, Severity: Warning, Location: locationOf(now.object, now.object.Line),
		Problem: "The version of an agent or injector needs a review", Message: plain(name + ": " + risk),
		Fix: "Pin its image to the current version, or test the new one with one application first.",
	})
}

// evaluateImage applies the known changes of Vault's image. Only an agent is certain to execute Vault's binary.
func (u *Upgrade) evaluateImage(name string, old, now component, changes []upgrade.Change) {
	if !now.hasVaultImage() || now.version() == nil {
		return
	}
	from := cmp.Or(old.version(), version.MajorMinor(0, 0))
	for _, f := range upgrade.CheckClientImage(now.pod, now.Container, from, now.version(), changes) {
		severity := Warning
		if f.Effect.Blocks() && now.isAgent() {
			severity = Error
		}
		u.ClientFindings = append(u.ClientFindings, Finding{
			Check: f.ID, Severity: severity, Location: locationOf(now.object, now.object.Line),
			Cause: plain(f.ID + "/client/" + now.Name), CauseObject: plain(now.object.GetKind() + " " + now.object.GetName()),
			Problem: plain(report.Capitalized(f.Title)), Fix: plain(report.Capitalized(f.Fix)) + ".",
			Message: plain(name + ", with image " + now.Image + ": " + f.Hits[0].What),
		})
	}
}
