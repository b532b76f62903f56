package catalog

import (
	"context"
	"fmt"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// slowDiskWrites is the number of writes per second on a slow disk. It is less than the load requires of the active
	// pod, and of a standby, which stores the same data.
	slowDiskWrites = 10
	// lostPercent makes requests time out, while enough of Raft's heartbeats arrive to keep the leader.
	lostPercent = 30
	// bandwidthLimit is a pod's egress limit in bytes per second. It is less than a standby needs for status requests and
	// raft.
	bandwidthLimit = 16 << 10
	// dataVolume is the name that charts give to Vault's data volume.
	dataVolume = "data"
	// controlPlaneLabel is on the nodes that run the API server.
	controlPlaneLabel = "node-role.kubernetes.io/control-plane"
)

// killSidecar kills the unsealer container, which must not affect Vault.
func killSidecar(_ context.Context, a Aim) (fault.Fault, error) {
	if a.Vault.SidecarContainer == "" {
		return nil, fmt.Errorf("%w: the pods have no bootstrap sidecar", fault.ErrUnavailable)
	}
	return &fault.ContainerKill{Env: a.Faults, Pod: a.Victim.Pod.Name, Container: a.Vault.SidecarContainer}, nil
}

// killInUnseal replaces a pod and kills Vault in the new pod while it is starting and being unsealed.
func killInUnseal(_ context.Context, a Aim) (fault.Fault, error) {
	pod := a.Victim.Pod
	return &schedule.Pair{
		Name:   "kill-in-unseal",
		First:  &fault.PodDelete{Env: a.Faults, Pod: pod.Name, Force: true},
		Moment: schedule.Unsealing(a.Faults, pod.Name, pod.UID),
		Second: &fault.ContainerKill{Env: a.Faults, Pod: pod.Name, Container: a.Vault.Container},
	}, nil
}

// PowerOff powers off the pod's node. It returns an error if nodes cannot be powered off, or if the node runs the
// control plane or a pod that measures this run.
func PowerOff(ctx context.Context, a Aim) (fault.Fault, error) {
	if a.Power == nil {
		return nil, skip("cannot power off the nodes of cluster %s: "+
			"if it is a kind cluster that vaultproof created, name it with --kind-cluster", a.Vault.ClusterName)
	}
	name := a.Victim.Pod.Spec.NodeName
	node, err := a.Vault.Client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, inconclusive("reading node %s of the active pod: %w", name, err)
	}
	if _, control := node.Labels[controlPlaneLabel]; control {
		return nil, skip("the active pod %s is on control plane node %s, which is never powered off", a.Victim.Pod.Name, name)
	}
	ours, err := a.Vault.Client.CoreV1().Pods("").List(ctx, metav1.ListOptions{
		LabelSelector: a.ownPods(), FieldSelector: "spec.nodeName=" + name,
	})
	if err != nil {
		return nil, inconclusive("listing the pods of this run on node %s: %w", name, err)
	}
	if len(ours.Items) > 0 {
		return nil, inconclusive("pod %s/%s, which measures this run, is on the active pod's node %s: run Vault on dedicated nodes",
			ours.Items[0].Namespace, ours.Items[0].Name, name)
	}
	return &fault.PowerOff{Env: a.Faults, Power: a.Power, Node: name}, nil
}

// ownPods returns the selector of the run's own clients.
func (a Aim) ownPods() string { return target.RunLabel + "=" + a.Faults.RunID }

func skip(format string, args ...any) error {
	return outcome.Skipped{Reason: fmt.Sprintf(format, args...)}
}

func inconclusive(format string, args ...any) error {
	return outcome.Inconclusive{Cause: fmt.Errorf(format, args...)}
}

// Partition returns a fault that partitions a pod's zone from the other Vault pods for at most duration. It returns an
// error if the pod has no zone or the other zones have no majority.
func Partition(env *fault.Env, pods []target.PodState, victim target.PodState, duration time.Duration) (*fault.ZonePartition, error) {
	if victim.Zone == "" {
		return nil, skip("node %s of the active pod %s has no label %s, so there is no zone to partition",
			victim.Pod.Spec.NodeName, victim.Pod.Name, target.ZoneLabel)
	}
	p := &fault.ZonePartition{Env: env, Zone: victim.Zone, Duration: duration}
	for _, s := range pods {
		if s.Zone == victim.Zone {
			p.Inside = append(p.Inside, s.Pod.Name)
		} else {
			p.Outside = append(p.Outside, s.Pod.Name)
		}
	}
	if 2*len(p.Outside) <= len(pods) {
		return nil, skip("%d of %d Vault pods are in zone %s: the remaining pods have no majority to elect a leader",
			len(p.Inside), len(pods), victim.Zone)
	}
	return p, nil
}

// CutOff is [Partition] if the other zones have a majority. Otherwise it partitions only the pod, so it also works with
// one or two zones.
func CutOff(env *fault.Env, pods []target.PodState, victim target.PodState, duration time.Duration) (*fault.ZonePartition, error) {
	if zone, err := Partition(env, pods, victim, duration); err == nil {
		return zone, nil
	}
	p := &fault.ZonePartition{Env: env, Inside: []string{victim.Pod.Name}, Duration: duration}
	for _, s := range pods {
		if s.Pod.Name != victim.Pod.Name {
			p.Outside = append(p.Outside, s.Pod.Name)
		}
	}
	if 2*len(p.Outside) <= len(pods) {
		return nil, skip("without the active pod, the rest of the %d Vault pods have no majority to elect a leader", len(pods))
	}
	return p, nil
}

func partitionZone(_ context.Context, a Aim) (fault.Fault, error) {
	p, err := Partition(a.Faults, a.Pods, a.Victim, a.Lifetime)
	if err != nil {
		return nil, err // not p: a nil pointer would be a non-nil interface
	}
	return p, nil
}

// partitionOneWay partitions the pod's zone from the other Vault pods in one direction, chosen by the seed.
func partitionOneWay(_ context.Context, a Aim) (fault.Fault, error) {
	p, err := Partition(a.Faults, a.Pods, a.Victim, a.Lifetime)
	if err != nil {
		return nil, err
	}
	directions := []v1alpha1.Direction{v1alpha1.To, v1alpha1.From}
	p.Direction = directions[a.Rand.IntN(len(directions))]
	return p, nil
}

// loseZone cuts the Vault pods in the zone of the pod off from everything.
func loseZone(_ context.Context, a Aim) (fault.Fault, error) {
	p, err := Partition(a.Faults, a.Pods, a.Victim, a.Lifetime)
	if err != nil {
		return nil, err
	}
	return &fault.ZoneLoss{Env: a.Faults, Zone: p.Zone, Pods: p.Inside, Duration: a.Lifetime}, nil
}

// partitionInFailover kills the active Vault and partitions another pod during the election, so that there is no
// quorum until the killed one is back.
func partitionInFailover(_ context.Context, a Aim) (fault.Fault, error) {
	survivor := a.Victim
	for _, s := range a.Pods {
		if survivor.Pod.Name == a.Active.Pod.Name {
			survivor = s // the first other one
		}
	}
	second, err := Partition(a.Faults, a.Pods, survivor, a.Lifetime)
	if err != nil {
		return nil, err
	}
	return &schedule.Pair{
		Name:   "partition-in-failover",
		First:  &fault.ProcessKill{Env: a.Faults, Pod: a.Active.Pod.Name},
		Moment: schedule.Hit,
		Second: second,
	}, nil
}

func limitWrites(a Aim, perSecond int) (fault.Fault, error) {
	pod := a.Victim.Pod
	folder := dataFolder(pod, a.Vault.Container)
	if folder == "" {
		return nil, fmt.Errorf("%w: cannot locate Vault's data directory: container %s of pod %s mounts no PVC volume named %s",
			fault.ErrUnavailable, a.Vault.Container, pod.Name, dataVolume)
	}
	return &fault.SlowDisk{Env: a.Faults, Pod: pod.Name, Folder: folder, Writes: perSecond, Duration: a.Lifetime}, nil
}

// dataFolder returns the mount path of a container's data volume, or "" if it has none.
func dataFolder(pod corev1.Pod, container string) string {
	if podspec.VolumeNamed(pod.Spec, dataVolume).PersistentVolumeClaim == nil {
		return ""
	}
	for _, mount := range kube.Container(pod.Spec, container).VolumeMounts {
		if mount.Name == dataVolume && mount.SubPath == "" {
			return mount.MountPath
		}
	}
	return ""
}
