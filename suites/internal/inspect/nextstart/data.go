package nextstart

import (
	"path"
	"regexp"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// CheckData reports what deletes the data directory, or separates it from its pod. [target.Target.DataLossReason] covers
// the volumes that are deleted with a pod, unless a script writes the configuration.
func (s *Start) CheckData() Report {
	var r Report
	config := s.Config()
	next := parse(config)
	storage, found := next.EffectiveStorage().Last()
	if !found && next.incomplete != nil {
		r.skip(Storage, "what deletes the data", next.incomplete)
	}
	if !found || !(target.Traits{Storage: storage.Type}).DataInFolder() {
		return r
	}
	at, exact := s.dataPath(storage), true
	if at == "" { // a directory for each pod is on the volume of its parent
		at, exact = literalParent(storage.Attributes["path"]), false
	}
	if at == "" {
		return r
	}
	mount, _ := podspec.MountOf(s.Vault(), at)
	var volume corev1.Volume
	if mount != nil {
		volume = podspec.VolumeNamed(s.Spec, mount.Name)
	}
	switch where := s.workloadName(); {
	case mount == nil, volume.EmptyDir != nil, volume.Ephemeral != nil:
		if exact && slices.ContainsFunc(config.Scripted, func(f podspec.File) bool { return f.Name() == storage.File.Name }) {
			r.failFor(DataInPod, Storage, storage.File.Name, "the storage path %s is not on a PVC, so the data is deleted with the pod", at)
		}
		return r
	case slices.ContainsFunc(s.workload.claims, func(claim corev1.PersistentVolumeClaim) bool { return claim.Name == mount.Name }):
		s.checkRetention(&r, mount.Name)
	case volume.HostPath != nil && !s.pinnedToNode():
		r.failFor(dataOnNode, Storage, where, "the storage path %s is on hostPath volume %s, and nothing binds a pod to its node, so a pod that moves starts without its data", at, volume.Name)
	case volume.PersistentVolumeClaim != nil && storage.Type == raft && s.workload.replicas > 1 && exact && mount.SubPathExpr == "":
		r.failFor(sharedData, Storage, where, "all %d pods keep their Raft data in %s on PVC %s, but Raft locks its database, so only one pod starts", s.workload.replicas, at, volume.PersistentVolumeClaim.ClaimName)
	}
	s.checkSubPath(&r, *mount)
	s.checkDeletions(&r, storage.Type, at)
	return r
}

// checkSubPath reports a data volume whose mounted directory is named after something that a new pod does not inherit.
func (s *Start) checkSubPath(r *Report, mount corev1.VolumeMount) {
	if mount.SubPathExpr == "" {
		return
	}
	vault := s.Vault()
	vault.Env = append(slices.Clone(vault.Env), corev1.EnvVar{Name: "subPathExpr", Value: mount.SubPathExpr})
	for _, pod := range s.pods() {
		if s.changesWithPod(environmentOf(&s.Pod, vault, pod)["subPathExpr"]) {
			r.failFor(changingDirectory, Storage, s.workloadName(), "subPathExpr %q of volume %s changes when a pod is recreated, so that pod starts without its data", mount.SubPathExpr, mount.Name)
		}
	}
}

// literalParent returns the directories of an absolute path up to its first placeholder; empty if there are none.
func literalParent(at string) string {
	for path.IsAbs(at) && at != "/" {
		if podspec.Literal(at) {
			return at
		}
		at = path.Dir(at)
	}
	return ""
}

func (s *Start) checkRetention(r *Report, claim string) {
	const deletes, policy = appsv1.DeletePersistentVolumeClaimRetentionPolicyType, "persistentVolumeClaimRetentionPolicy"
	if s.workload.retention.WhenDeleted == deletes {
		r.failFor(claimsDeleted.Of("whenDeleted"), Volumes, s.workloadName(),
			"whenDeleted of %s is Delete, so deleting the StatefulSet, as an uninstall or a forced replacement does, deletes every PVC of volume %s", policy, claim)
	}
	if s.workload.retention.WhenScaled == deletes {
		r.failFor(claimsDeleted.Of("whenScaled"), Volumes, s.workloadName(),
			"whenScaled of %s is Delete, so scaling to zero replicas, as for maintenance, deletes every PVC of volume %s", policy, claim)
	}
}

// pinnedToNode reports whether the pods may be bound to nodes by name.
func (s *Start) pinnedToNode() bool {
	if s.Spec.NodeName != "" || s.Spec.NodeSelector[corev1.LabelHostname] != "" {
		return true
	}
	if s.Spec.Affinity == nil || s.Spec.Affinity.NodeAffinity == nil || s.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return false
	}
	return slices.ContainsFunc(s.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms, func(term corev1.NodeSelectorTerm) bool {
		return slices.ContainsFunc(slices.Concat(term.MatchExpressions, term.MatchFields), func(r corev1.NodeSelectorRequirement) bool {
			return (r.Key == corev1.LabelHostname || r.Key == "metadata.name") && r.Operator == corev1.NodeSelectorOpIn && len(r.Values) == 1
		})
	})
}

var recursiveFlag = regexp.MustCompile(`^(-[a-zA-Z]*[rR]|--recursive)`)

// checkDeletions reports a command or a lifecycle hook that always deletes the data directory.
func (s *Start) checkDeletions(r *Report, storage, at string) {
	data := []string{path.Join(at, "core"), path.Join(at, "logical")}
	if storage == raft {
		data = []string{path.Join(at, "vault.db"), path.Join(at, "raft/raft.db")}
	}
	for _, c := range slices.Concat(s.Spec.InitContainers, s.Spec.Containers) {
		commands := slices.Concat(s.CommandsOf(c, podspec.Main), s.CommandsOf(c, podspec.PostStart), s.CommandsOf(c, podspec.PreStop))
		for _, one := range commands {
			if len(one.Words) < 2 || path.Base(one.Words[0]) != "rm" {
				continue
			}
			recursive := slices.ContainsFunc(one.Words, recursiveFlag.MatchString)
			for _, word := range one.Words[1:] {
				if path.IsAbs(word) && removesData(s.PathInVault(c, word), data, recursive) {
					r.failFor(dataWiped.Of(c.Name).With(word), Storage, s.workloadName(), "a command of container %s deletes %.80s unconditionally, so every restart of a pod deletes its data", c.Name, word)
				}
			}
		}
	}
}

// removesData reports whether rm deletes one of the files and directories that hold the data.
func removesData(pattern string, data []string, recursive bool) bool {
	for _, name := range data {
		for ; name != "/"; name = path.Dir(name) {
			if matches, _ := path.Match(pattern, name); matches && (recursive || path.Ext(name) == ".db") {
				return true
			}
		}
	}
	return false
}

// DataClaim returns the PVC with Vault's data, unless that comes from volumeClaimTemplates.
func (s *Start) DataClaim() string {
	if mount, _ := podspec.MountOf(s.Vault(), s.DataPath()); mount != nil && podspec.VolumeNamed(s.Spec, mount.Name).PersistentVolumeClaim != nil {
		return podspec.VolumeNamed(s.Spec, mount.Name).PersistentVolumeClaim.ClaimName
	}
	return ""
}

// checkClaimWritable reports a new PVC that Vault could not write to.
func (s *Start) checkClaimWritable(r *Report, c Cluster) {
	mount, _ := podspec.MountOf(s.Vault(), s.DataPath())
	claims := slices.DeleteFunc(slices.Clone(s.workload.claims), func(claim corev1.PersistentVolumeClaim) bool { return mount == nil || claim.Name != mount.Name })
	if name := s.DataClaim(); name != "" {
		if claim, err := c.claim(name); err == nil {
			claims = append(claims, *claim)
		}
	}
	switch pod := s.Spec.SecurityContext; {
	case len(claims) == 0:
	case slices.Equal(claims[0].Spec.AccessModes, []corev1.PersistentVolumeAccessMode{corev1.ReadOnlyMany}):
		r.failFor(readOnlyData.Of("access-mode"), Storage, s.workloadName(), "accessModes of claim %s is ReadOnlyMany, so Vault could not store its data", claims[0].Name)
	case s.user() != 0 && (pod == nil || pod.FSGroup == nil) && !s.scriptsMention("chown") && !s.scriptsMention("chmod"):
		r.Warn("securityContext has runAsUser %d and no fsGroup, but most drivers create volumes that only root can write to; set fsGroup", s.user())
	}
}
