package installer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// identify records the cluster ID, which identifies this Vault's snapshots in a store that others may share. Only the
// pods can report it, and they must terminate before the snapshots are deleted, or they could save another. The record
// lets a removal resume after the pods are gone.
func (r *remover) identify(ctx context.Context) error {
	where, err := r.where(ctx)
	if err != nil || where["snapshots"] == "" || !r.Data {
		return err
	}
	r.snapshotClaims, err = stack.SnapshotClaims(ctx, r.client, r.Namespace)
	if err != nil {
		return err
	}
	vault, err := stack.Running(ctx, r.client, r.Namespace)
	if err == nil && vault.Version != "" && !r.Keys {
		r.notef("to restore a snapshot, deploy with --for-restore and `vaultVersion: %s`", vault.Version)
	}
	id, err := r.clusterID(ctx)
	if err != nil { // an interrupted removal may have recorded it
		r.clusterIDErr = err
		return nil
	}
	note, err := json.Marshal(map[string]any{"data": map[string]string{stack.ClusterField: id}})
	if err == nil {
		_, err = r.client.CoreV1().ConfigMaps(r.Namespace).Patch(ctx, custodyMap, types.MergePatchType, note, metav1.PatchOptions{FieldManager: kube.FieldManager})
	}
	if err != nil {
		return fmt.Errorf("recording in ConfigMap %s/%s which snapshots belong to this Vault: %w", r.Namespace, custodyMap, err)
	}
	return nil
}

// keepsSnapshotsOn reports whether a PVC is kept because it may hold snapshots.
func (r *remover) keepsSnapshotsOn(claim string) bool {
	return !r.keysDeleted && slices.Contains(r.snapshotClaims, claim)
}

// snapshots deletes this Vault's snapshots if their keys were deleted, and otherwise reports them.
func (r *remover) snapshots(ctx context.Context) error {
	where, err := r.where(ctx)
	if err != nil || where["snapshots"] == "" {
		return err
	}
	url, cluster := where["snapshots"], where[stack.ClusterField]
	if len(r.snapshotClaims) > 0 && !r.keysDeleted {
		r.notef("%v", &owned.Kept{
			Object: "the PVCs " + strings.Join(r.snapshotClaims, ", "), Reason: "they may hold snapshots, whose keys were kept",
			Command: "kubectl --context CONTEXT delete pvc -n " + r.Namespace + " " + strings.Join(r.snapshotClaims, " "),
		})
	}
	if !r.Data || !r.Since.IsZero() {
		r.notef("the snapshots in %s were kept", url)
		return nil
	}
	store, err := objectstore.Open(objectstore.Options{URL: url})
	if err != nil { // Vault could not have stored any either
		r.notef("there are no snapshots to delete: %v", err)
		return nil
	}
	const anySeries = "CLUSTER_ID" // for the user to replace
	switch {
	case r.ownership.unread != nil:
		r.noteKeptSeries(store, anySeries, "only the initialization claim shows which ones belong to this Vault")
	case cluster == "":
		r.noteKeptSeries(store, anySeries, fmt.Sprintf("no Vault pod reported which ones belong to it (%v)", r.clusterIDErr))
	case r.keysDeleted:
		slog.Info("deleting this Vault's snapshots", "location", url, "cluster", cluster)
		for _, series := range r.ownSeries(cluster) {
			if err := snapshot.DeleteSeries(ctx, store, series); err != nil {
				r.noteKeptSeries(store, series, "their deletion failed")
				return fmt.Errorf("deleting the snapshots in %s with your Application Default Credentials: %w", url, err)
			}
		}
		r.noteOtherSeries(ctx, store, cluster)
	case r.ownership.own.Found():
		for _, series := range r.ownSeries(cluster) {
			r.noteKeptSeries(store, series, r.otherUserOr("their keys were kept, so they can still be restored"))
		}
	default:
		r.noteOtherSeries(ctx, store, cluster)
	}
	return nil
}

// unlistedSnapshot returns a snapshot of this Vault's data by a deployment that could not sign the claim, or "". It adds
// to the evidence of the claim where this machine can list the snapshots.
func (r *remover) unlistedSnapshot(ctx context.Context, where map[string]string) string {
	store, err := objectstore.Open(objectstore.Options{URL: where["snapshots"]})
	if err != nil {
		return ""
	}
	all, _ := snapshot.Newest(ctx, store) // the step snapshots reports an error
	for _, one := range all {
		if snapshot.SameVault(one.Cluster, where[stack.ClusterField]) && r.ownership.history.Author(one.Cluster) == "" {
			return one.Name
		}
	}
	return ""
}

// ownSeries returns this deployment's series. The last user of the keys also inherits those of the earlier ones.
func (r *remover) ownSeries(cluster string) []string {
	o := r.ownership
	series := []string{snapshot.Series(cluster, o.deployment, o.history)}
	if o.sole() {
		for _, signature := range o.history {
			series = append(series, snapshot.Series(cluster, keys.DeploymentOf(signature.Holder), o.history))
		}
	}
	slices.Sort(series)
	return slices.Compact(series)
}

// otherUserOr returns the reason to keep snapshots, unless another Vault's need for them is a better one.
func (r *remover) otherUserOr(reason string) string {
	if others := r.ownership.others; len(others) > 0 {
		return "the Vault of " + others[0].Holder + " has the same cluster ID, and may need them"
	}
	return reason
}

// noteOtherSeries reports each series with this Vault's cluster ID that the claim does not attribute to it.
func (r *remover) noteOtherSeries(ctx context.Context, store objectstore.Store, cluster string) {
	left, err := snapshot.Newest(ctx, store)
	if err != nil && !errors.Is(err, snapshot.ErrNone) {
		r.notef("any snapshots that remain in %s were kept, and cannot be listed from this machine (%v)", store.URL(""), err)
	}
	for _, one := range left {
		if snapshot.SameVault(one.Cluster, cluster) {
			r.noteKeptSeries(store, one.Cluster, r.otherUserOr("the initialization claim does not show that this deployment took them"))
		}
	}
}

// noteKeptSeries reports the snapshots of a series, with the command that deletes them.
func (r *remover) noteKeptSeries(store objectstore.Store, series, reason string) {
	pattern := "vault-*-" + series + ".snap"
	command := "gcloud storage rm " + shell.Quote(store.URL(pattern))
	if folder, local := strings.CutPrefix(store.URL(""), "file://"); local {
		command = "find " + shell.Quote(folder) + " -maxdepth 1 -name " + shell.Quote(pattern) + " -delete"
	}
	r.notef("%v", &owned.Kept{Object: "the snapshots " + store.URL(pattern), Reason: reason, Command: command})
}

// clusterID reads the cluster ID from the pods. An unsealed Vault reports it without authentication.
func (r *remover) clusterID(ctx context.Context) (string, error) {
	pods, err := r.client.CoreV1().Pods(r.Namespace).List(ctx, metav1.ListOptions{LabelSelector: vaultPods})
	if err != nil {
		return "", err
	}
	last := errors.New("there is no Vault pod")
	for _, pod := range pods.Items {
		out, err := kube.Command{Namespace: r.Namespace, Pod: pod.Name, Container: "vault", Args: []string{"vault", "status", "-format=json"}}.Output(ctx, r.config, r.client)
		var status struct {
			ID string `json:"cluster_id"`
		}
		if err == nil {
			err = json.Unmarshal([]byte(out), &status)
		}
		if err == nil && status.ID != "" {
			return status.ID, nil
		}
		last = cmp.Or(err, errors.New(pod.Name+" is sealed"))
	}
	return "", last
}
