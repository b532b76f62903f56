package runbook

import (
	"cmp"
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Of reads the details that the commands need from a running Vault. image is the image to roll back to.
func Of(ctx context.Context, t *target.Target, image, kubeconfig string) (v Vault, err error) {
	set, err := t.ReadStatefulSet(ctx)
	if err != nil {
		return v, err
	}
	namespace, err := t.Client.CoreV1().Namespaces().Get(ctx, t.Namespace, metav1.GetOptions{})
	if err != nil && !apierrors.IsForbidden(err) {
		return v, fmt.Errorf("reading namespace %s: %w", t.Namespace, err)
	}
	namespaceUID := types.UID("unknown") // the commands then accept no recreated StatefulSet
	if err == nil {
		namespaceUID = namespace.UID
	}
	traits, err := t.Traits(ctx)
	if err != nil {
		return v, err
	}
	v = Vault{
		Kubeconfig: kubeconfig, Namespace: t.Namespace, StatefulSet: t.StatefulSet, Container: t.Container, Image: image, Replicas: t.Replicas,
		Selector: t.Selector.String(), Active: t.ActiveLabel, Program: ProgramOf(traits), Storage: cmp.Or(traits.Storage, raft), Claims: dataClaims(ctx, t, set), Snapshot: snapshot,
	}
	v.Cluster, v.UID, v.NamespaceUID = cmp.Or(t.ClusterName, t.Config.Host), set.UID, namespaceUID
	v.OnlyActiveReady = traits.OnlyActiveReady
	for _, c := range set.Spec.Template.Spec.Containers {
		folder := podspec.LiteralVariable(c, "STORAGE_DIR")
		switch {
		case c.Name == t.Container:
			// A file that cannot be read only adds join commands, which skip a pod that has joined.
			files, _ := t.ConfigFiles(ctx)
			v.readAddresses(c, files, listener{service: set.Spec.ServiceName, port: t.Port(), tls: !t.Plaintext})
		case c.Name == t.SidecarContainer && folder != "":
			v.Sidecar, v.Folder = c.Name, folder
		}
	}
	if v.Storage != raft {
		return v, nil
	}
	v.readAuditFiles(ctx, t, set)
	if v.Sidecar != "" {
		return v, nil
	}
	return v, v.readSeal(ctx, t, traits.Unsealer)
}

// dataClaims returns the PVCs that hold Vault's data, which a rollback deletes. Other PVCs, such as those for audit
// logs, are kept. It returns all PVCs if the data location cannot be determined.
func dataClaims(ctx context.Context, t *target.Target, set *appsv1.StatefulSet) []string {
	at, _ := t.DataDirectory(ctx)
	mount, _ := podspec.MountOf(kube.Container(set.Spec.Template.Spec, t.Container), at)
	var names []string
	for i := range t.Replicas {
		for _, claim := range set.Spec.VolumeClaimTemplates {
			if mount == nil || claim.Name == mount.Name {
				names = append(names, fmt.Sprintf("%s-%s-%d", claim.Name, set.Name, i))
			}
		}
	}
	return names
}

// readSeal reads the seal type and the number of unseal keys from the active pod.
func (v *Vault) readSeal(ctx context.Context, t *target.Target, unsealer string) error {
	active, err := t.Active(ctx)
	if err != nil {
		return err
	}
	seal, err := t.SealStatus(ctx, active.Pod.Name)
	if err != nil {
		return err
	}
	v.Shares, v.Threshold = seal.N, seal.T
	if seal.RecoverySeal || seal.Type != "shamir" {
		v.KMS = seal.Type
	} else {
		v.Unsealer = unsealer
	}
	return nil
}

// ProgramOf returns the name of the Vault binary in its container.
func ProgramOf(traits target.Traits) string {
	if traits.Product == target.ProductOpenBao {
		return "bao"
	}
	return "vault"
}
