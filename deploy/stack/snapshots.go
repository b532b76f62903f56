package stack

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// NoSnapshots is the value of Options.Snapshots that runs Vault without backups.
const NoSnapshots = "none"

// ClusterField is the key in ConfigMap vault-custody in which a removal records the cluster ID of the deleted data.
const ClusterField = "cluster"

const (
	// snapshotsField is the key in ConfigMap vault-custody that has the location of the snapshots, if any are taken.
	snapshotsField = "snapshots"
	// dataDirectory is where the pods mount their data volume.
	dataDirectory = "/vault/data"
)

func (o Options) requireSnapshots() error {
	if o.Snapshots != "" || o.disposable() {
		return nil
	}
	return errors.New("snapshots is required, because Vault would have no backup: add `snapshots: gs://BUCKET/PREFIX` " +
		"to the settings, or `snapshots: none` to run without backups")
}

// snapshotURL returns the location of the snapshots, or "" if none are taken.
func (o Options) snapshotURL() string {
	if o.Snapshots == NoSnapshots {
		return ""
	}
	return o.Snapshots
}

// checkSnapshotVolume returns an error if the location is a directory that does not outlast the pod, or that the sidecar
// cannot write. It expects the patched objects.
func checkSnapshotVolume(objects kube.Objects, location string) error {
	directory, onVolume := strings.CutPrefix(location, "file://")
	if !onVolume {
		return nil
	}
	set, err := statefulSetOf(objects)
	if err != nil {
		return err
	}
	pod := set.Spec.Template.Spec
	mount, _ := podspec.MountOf(kube.Container(pod, sidecarName), directory)
	if mount != nil && !mount.ReadOnly {
		volume := podspec.VolumeNamed(pod, mount.Name)
		if volume.EmptyDir == nil && volume.Ephemeral == nil {
			return nil
		}
	}
	return fmt.Errorf("snapshots is %s, but the container bootstrap has no writable volume there that outlasts its pod: "+
		"mount one with a patch, or set `snapshots: gs://BUCKET/PREFIX` or `snapshots: none`", location)
}

// SnapshotLocation returns where the stack in a namespace stores its snapshots, or "" if it takes none. isStack is false
// for any other Vault.
func SnapshotLocation(ctx context.Context, client kubernetes.Interface, namespace string) (location string, isStack bool, err error) {
	settings, err := deployedSettings(ctx, client, namespace)
	return settings[snapshotsField], settings != nil, err
}

// SnapshotClaims returns the names of the stack's own PVCs that may hold its snapshots, because their location is a
// directory. It also works after the StatefulSet was deleted.
func SnapshotClaims(ctx context.Context, client kubernetes.Interface, namespace string) (names []string, err error) {
	location, _, err := SnapshotLocation(ctx, client, namespace)
	if err != nil {
		return nil, err
	}
	directory, onVolume := strings.CutPrefix(location, "file://")
	if !onVolume {
		return nil, nil
	}
	claims, err := client.CoreV1().PersistentVolumeClaims(namespace).List(ctx, ours)
	if err != nil {
		return nil, fmt.Errorf("listing the PVCs in namespace %s: %w", namespace, err)
	}
	withData := strings.HasPrefix(path.Clean(directory)+"/", dataDirectory+"/")
	for _, claim := range claims.Items {
		if withData || !strings.HasPrefix(claim.Name, dataClaimPrefix) {
			names = append(names, claim.Name)
		}
	}
	return names, nil
}
