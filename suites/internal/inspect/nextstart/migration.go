package nextstart

import (
	"cmp"
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// CheckMigration compares the server with the files for `vault operator migrate` in its pod and in Jobs. That command
// creates a Raft cluster whose only voter has the node_id and the cluster_addr of its file.
func (s *Start) CheckMigration(ctx context.Context, t *target.Target) (r Report) {
	storage, only := s.stanzas().OnlyStorage()
	if !only || storage.Type != raft || len(s.pods()) == 0 {
		return r
	}
	pods := []podspec.Pod{s.Pod}
	for _, job := range readHelpers(ctx, t, s.Namespace, jobResources) {
		pods = append(pods, job.pod)
	}
	for _, pod := range pods {
		for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			if !strings.Contains(pod.Script(c), "migrate") {
				continue // it may mount the same ConfigMap, but its variables do not apply
			}
			files, _ := pod.MountedFiles(c) // a note names the objects that the manifests lack
			for _, command := range pod.CommandsOf(c, podspec.Main) {
				files = append(files, podspec.File{Writer: c.Name, Path: command.Output, Data: []byte(command.Input)})
			}
			for _, f := range files {
				root, _ := vaulthcl.Parse(vaulthcl.File{Name: f.Name()}, string(f.Data)) // most files are not HCL
				for _, destination := range root.Blocks.Named("storage_destination").OfType(raft) {
					s.compareMigratedID(&r, storage, destination, &pod, c)
					s.checkMigratedAddress(&r, root)
				}
			}
		}
	}
	return r
}

// compareMigratedID warns unless a pod has the ID that container c of a pod gives to the destination.
func (s *Start) compareMigratedID(r *Report, storage, destination vaulthcl.Block, from *podspec.Pod, c corev1.Container) {
	var migrated, first string
	for i, pod := range s.pods() {
		env := environmentOf(from, c, pod)
		migrated = cmp.Or(env["BAO_RAFT_NODE_ID"], env[nodeIDVariable], destination.Attributes["node_id"])
		id := s.nextValue(pod, &running{err: errNotRunning}, nodeIDVariable, storage.Attributes["node_id"], storage.File)
		_, hidden := env[""] // envFrom refers to an object that the manifests lack
		known := id.known && !hidden && podspec.Literal(migrated) && !strings.Contains(from.Script(c), "_RAFT_NODE_ID")
		if !known || id.value == migrated || migrated != "" && s.substitutes(migrated) || id.value != "" && s.substitutes(id.value) {
			return
		}
		if i == 0 {
			first = id.value
		}
	}
	r.Warn("%s: the node_id of storage_destination at line %d is %.60s, but that of the server is %.60s, so after operator migrate "+
		"the server is not a Raft voter and never becomes active: use the same node_id",
		destination.File.Name, destination.Line, cmp.Or(migrated, "generated"), cmp.Or(first, "generated"))
}

// checkMigratedAddress warns about an address that Raft would store, and that leads each peer to itself.
func (s *Start) checkMigratedAddress(r *Report, root vaulthcl.Block) {
	u := ParseEndpoint(root.Attributes["cluster_addr"])
	if u != nil && vaulthcl.IsLoopback(u.Hostname()) && s.workload.replicas > 1 {
		r.Warn("%s: cluster_addr at line %d is a loopback address, which operator migrate stores in the Raft configuration, "+
			"so the other pods cannot reach the migrated one: use that pod's own cluster_addr", root.File.Name, root.Lines["cluster_addr"])
	}
}
