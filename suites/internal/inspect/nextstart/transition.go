package nextstart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Revision is one side of a change of manifests.
type Revision struct {
	*Start
	Cluster Cluster
	Traits  target.Traits
	// Hosts are the public names whose clients see Vault's own certificate.
	Hosts []string

	config stanzas
}

// transition is a change from the deployed manifests to new ones.
type transition struct {
	Report
	old, next Revision
}

// CompareManifests reports what a change breaks for the existing data, Raft servers and clients. pods are those of old.
// Only the defects of the storage and the seal have legacy causes. The others name the change in their cause, so that
// neither the acceptance of a state nor that of another change covers them.
func CompareManifests(ctx context.Context, old, next Revision, pods []corev1.Pod) Report {
	t := transition{old: old.withoutSharedUnknowns(next), next: next.withoutSharedUnknowns(old)}
	current := t.old.asRunning(pods)
	if reflect.DeepEqual(old.workload.template, next.workload.template) && reflect.DeepEqual(old.Contents, next.Contents) {
		current.onlyCopy = false // the change requires no restart
	}
	switch storage := current.status.StorageType; {
	case storage == "":
		t.skip(Storage, "the storage", errors.New("the previous manifests do not show it"))
	case storage != "inmem" && next.Traits.Storage == "inmem":
		t.failWith("storage-changed", storage+"-to-dev", Storage, "Vault's command", "starts dev mode, but the pods run on storage %q", storage)
	default:
		t.next.checkStorage(ctx, &t.Report, t.next.config, current)
	}
	if old.Traits.Seal == "" { // an absent object may select the seal
		t.skip(Seal, "the seal", errors.New("the previous manifests do not show it"))
	} else if next.Traits.Seal != "" && next.Traits.Seal != old.Traits.Seal {
		declared := next.withoutSharedUnknowns(next) // a new seal usually comes with a new object for its credentials
		declared.checkSeal(&t.Report, declared.config, current)
	} else {
		t.next.checkSeal(&t.Report, t.next.config, current)
	}
	live := &Running{pods: []running{current}, traits: next.Traits}
	var endpoints Report
	t.next.checkEndpoints(&endpoints, next.Cluster, t.next.config, live)
	t.adopt(endpoints, otherDatabase)
	t.checkStackSettings()
	t.checkMembers()
	t.checkServices()
	t.checkCertificate(live)
	t.checkDependencies()
	return t.Report
}

// withoutSharedUnknowns omits the envFrom objects that both revisions use and lack. They usually hold the seal's
// credentials, and would otherwise make every setting unknown.
func (v Revision) withoutSharedUnknowns(other Revision) Revision {
	v.Start = v.WithoutUnreadEnvFrom(other.Start)
	v.config = v.stanzas()
	return v
}

// WithoutUnreadEnvFrom returns a copy without the envFrom objects that neither start could read.
func (s Start) WithoutUnreadEnvFrom(other *Start) *Start {
	s.Spec = *s.Spec.DeepCopy()
	for i, c := range s.Spec.Containers {
		s.Spec.Containers[i].EnvFrom = slices.DeleteFunc(c.EnvFrom, func(from corev1.EnvFromSource) bool {
			r, _ := podspec.EnvFromReference(from, s.Namespace)
			return s.Contents[r.Object].Err != nil && other.Contents[r.Object].Err != nil
		})
	}
	return &s
}

// asRunning returns the state that the first pod would report.
func (v Revision) asRunning(pods []corev1.Pod) running {
	d := v.Declared(target.VaultPort)
	current := running{
		pod: pods[0], vault: v.Vault(), onlyCopy: len(pods) == 1, config: v.config, declared: true,
		status: api.SealStatusResponse{StorageType: d.Storage, Type: d.Seal, RecoverySeal: target.Traits{Seal: d.Seal}.AutoUnseal()},
		shell:  func(context.Context, string, ...string) (string, error) { return "", target.ErrNotRunning },
	}
	current.vault.Env = nil
	for _, one := range v.Variables(v.Vault()) {
		if one.Err != nil {
			one.ValueFrom = &corev1.EnvVarSource{} // marks the value as unknown
		}
		current.vault.Env = append(current.vault.Env, one.EnvVar)
	}
	return current
}

// adopt adds the result of a check for running pods, under another cause.
func (t *transition) adopt(found Report, cause conformance.Cause) {
	t.Warnings = append(t.Warnings, found.Warnings...)
	for _, d := range found.Defects {
		t.failFor(cause.Of(d.Cause.ID), d.Topic, d.Where, "%s", d.What)
	}
}

func (v Revision) usesRaft() bool {
	lock, _ := v.config.lockStorage()
	return cmp.Or(lock.Type, v.Traits.Storage) == raft
}

func (v Revision) hasPod(name string) bool {
	return slices.ContainsFunc(v.pods(), func(pod corev1.Pod) bool { return pod.Name == name })
}

// checkMembers verifies that the Raft servers stay, with the IDs and the addresses that Raft has stored.
func (t *transition) checkMembers() {
	where, before := t.next.workloadName(), t.old.workload.replicas
	if t.old.workloadName() != where {
		return // the caller reports the new PVCs
	}
	kept := slices.DeleteFunc(t.old.pods(), func(pod corev1.Pod) bool { return !t.next.hasPod(pod.Name) })
	switch quorum := before/2 + 1; {
	case len(kept) == 0 && t.old.Traits.DataInFolder() && len(t.old.workload.claims) > 0:
		t.failFor(VolumeLost.Of(t.next.pods()[0].Name), Storage, where, "ordinals renames every pod, so the pods get new, empty PVCs")
		return
	case !t.old.usesRaft() || !t.next.usesRaft():
		return
	case len(kept) < quorum:
		t.failFor(quorumLost.Of(fmt.Sprintf("%d-to-%d", before, len(kept))), Voters, where,
			"the change keeps %d of %d replicas, but the removed pods remain Raft voters, so Raft loses its quorum of %d", len(kept), before, quorum)
	case len(kept) < before:
		t.Warn("%s: the change keeps %d of %d replicas, but Raft's quorum remains %d: run `vault operator raft remove-peer` for each removed pod before another pod restarts", where, len(kept), before, quorum)
	}
	if len(kept) > 0 { // the pods share the template
		t.checkNodeID(kept[0])
	}
	if len(kept) > 1 {
		t.checkStoredAddress(kept[0])
	}
}

func (v Revision) nodeID(pod corev1.Pod) effective {
	lock, _ := v.config.lockStorage()
	inFile := lock.Attributes["node_id"]
	if v.substitutes("HOSTNAME") { // as in HashiCorp's chart
		inFile = strings.ReplaceAll(inFile, "HOSTNAME", pod.Name)
	}
	id := v.nextValue(pod, &running{}, nodeIDVariable, inFile, lock.File)
	id.known = id.known && !v.scriptsMention("node_id") && (id.value != "" || v.config.incomplete == nil) &&
		(id.where != lock.File.Name || !v.substitutes(id.value))
	return id
}

func (t *transition) checkNodeID(pod corev1.Pod) {
	switch old, next := t.old.nodeID(pod), t.next.nodeID(pod); {
	case !old.known || !next.known:
		t.skip(Settings, "the Raft node ID", errors.New("it is filled in at startup"))
	case old.value != next.value && !generatedID.MatchString(old.value+next.value): // a generated ID may be pinned
		t.failFor(otherNodeID.Of(cmp.Or(next.value, "generated")), Settings, next.where,
			"node_id of pod %s changes from %s to %s, but Raft has stored the old IDs, so no restarted pod can become active", pod.Name, shown(old.value), shown(next.value))
	}
}

// checkStoredAddress verifies that the old cluster address still leads to a pod.
func (t *transition) checkStoredAddress(pod corev1.Pod) {
	address := t.old.advertised(t.old.config, pod, "cluster_addr")
	u := ParseEndpoint(address.value)
	if !address.known || u == nil {
		return
	}
	reach := func(v Revision) error {
		var r Report
		to, err := v.resolve(v.Cluster, NotRunning(v.Traits), u.Hostname(), portOf(u.Host))
		if v.checkClusterPort(&r, v.config, NotRunning(v.Traits), to.port); err == nil && len(r.Defects) > 0 {
			return errors.New(r.Defects[0].What)
		}
		return err
	}
	if err := reach(t.next); err != nil && !errors.Is(err, errUnknown) && reach(t.old) == nil {
		t.failFor(storedAddressLost.Of(u.Host), Settings, address.where, "Raft has stored the cluster_addr %s, which no longer leads to pod %s: %v", u.Host, pod.Name, err)
	}
}

// checkDependencies warns about what Vault's data or its cloud account may refer to. Manifests show neither.
func (t *transition) checkDependencies() {
	where := t.next.workloadName()
	for _, m := range t.old.Vault().VolumeMounts {
		if now, _ := podspec.MountOf(t.next.Vault(), m.MountPath); now == nil && !m.ReadOnly && strings.Contains(m.Name+m.MountPath, "audit") {
			t.Warn("%s: volumeMounts no longer has %s: first disable any audit device that writes there, because Vault serves no request if all devices fail", where, m.MountPath)
		}
	}
	before, _ := t.old.config.Setting("plugin_directory")
	if now, _ := t.next.config.Setting("plugin_directory"); before != "" && now == "" && t.next.config.incomplete == nil {
		t.Warn("%s: plugin_directory is removed, so the mounts of external plugins stop working: disable them first", where)
	}
	if from, to := t.old.serviceAccount(), t.next.serviceAccount(); from != to && t.next.Traits.AutoUnseal() && t.next.Traits.Seal != "transit" {
		t.Warn("%s: serviceAccountName changes from %s to %s: if the seal uses workload identity, first give the new account access to the key", where, from, to)
	}
	for _, s := range []setting{{name: "kms_key_id", variable: "VAULT_AWSKMS_SEAL_KEY_ID"}, {name: "region", variable: "AWS_REGION"}} {
		value := func(v Revision) string {
			seal, _ := v.config.Seals.OfType("awskms").Last()
			return cmp.Or(v.Variable(s.variable).Value, seal.Attributes[s.name])
		}
		if from, to := value(t.old), value(t.next); from != "" && to != "" && from != to && t.next.Traits.Seal == "awskms" {
			t.Warn("%s: %s of the seal changes, but a restarted pod unseals only if it can still decrypt with the old key: keep that key enabled, permitted and available in the seal's region", where, s.name)
		}
	}
	if from, to := t.old.user(), t.next.user(); from != 0 && to != 0 && from != to && t.old.Traits.DataInFolder() {
		t.Warn("%s: runAsUser changes from %d to %d, but only their owner can read Vault's files: change their owner, unless the volume's driver applies fsGroup", where, from, to)
	}
}
