package rollout

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Plan is what an upgrade would do. Only the cluster and the Vault are set if it would replace no pod.
type Plan struct {
	// Context is empty for the current context of the kubeconfig.
	Context     string `json:"context,omitempty"`
	Server      string `json:"server"`
	Namespace   string `json:"namespace"`
	StatefulSet string `json:"statefulSet"`

	FromImage string `json:"fromImage,omitempty"`
	// ToImage includes changes by admission, such as a digest or a mirror.
	ToImage string `json:"toImage,omitempty"`
	// PatchesStatefulSet is false if the template already has the new image.
	PatchesStatefulSet bool `json:"patchesStatefulSet"`
	// Snapshot is the file for a rollback. NewSnapshot is false if an earlier attempt saved it.
	Snapshot    string `json:"snapshot,omitempty"`
	NewSnapshot bool   `json:"newSnapshot"`
	// TestLogins is true if a temporary role would be created at the Kubernetes auth mounts of this cluster.
	TestLogins bool `json:"testLogins,omitempty"`
	// Pods are in the order of their replacement, unless the active pod changes before then.
	Pods []PlannedPod `json:"pods,omitempty"`
}

// PlannedPod is a pod that an upgrade would replace.
type PlannedPod struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	Active  bool   `json:"active"`
}

// describe completes the plan of a prepared upgrade.
func (u *running) describe(ctx context.Context, p *Plan) error {
	saved, err := u.withSnapshot(ctx, func(path string) error {
		if u.opts.Snapshot != "" && !isDir(filepath.Dir(path)) {
			return fmt.Errorf("cannot write the snapshot to %s: set --snapshot to a path in an existing directory", path)
		}
		if !u.vault.HasAdminToken() { // a dry run must not generate a root token
			return nil
		}
		return u.vault.WithRoot(ctx, func(ctx context.Context, client *api.Client) error {
			return target.Grants(ctx, client, snapshotAPI, "read")
		})
	})
	if err != nil {
		return err
	}
	p.FromImage, p.ToImage, p.PatchesStatefulSet = u.old, u.set.next, !u.set.readOnly
	p.TestLogins = u.opts.TestLogins
	p.Snapshot, p.NewSnapshot, p.Pods = u.set.snapshot, saved, u.roller.order(u.before)
	return nil
}

// order returns the pods that roll would replace, in its order.
func (r *roller) order(members []member) []PlannedPod {
	var pods []PlannedPod
	remaining := slices.Clone(members)
	for {
		next, _ := r.next(remaining)
		if next == nil {
			return pods
		}
		pods = append(pods, PlannedPod{Name: next.name, Version: next.version, Active: next.active})
		remaining = slices.DeleteFunc(remaining, func(m member) bool { return m.name == next.name })
	}
}

func (p *Plan) lists() []report.TextList {
	cluster := p.Server
	if p.Context != "" {
		cluster += " (context " + p.Context + ")"
	}
	vault := "StatefulSet " + p.Namespace + "/" + p.StatefulSet
	plan := report.TextList{Title: "Plan", Items: []string{"Cluster: " + cluster, "Vault: " + vault}}
	if len(p.Pods) == 0 {
		plan.Items = append(plan.Items, "No pod would be replaced")
		return []report.TextList{plan}
	}
	template, snapshot := "already in the StatefulSet", "none, so a rollback requires your own backup"
	if p.PatchesStatefulSet {
		template = "would be set in the StatefulSet"
	}
	switch {
	case p.NewSnapshot:
		snapshot = p.Snapshot + " (would be saved first)"
	case p.Snapshot != "":
		snapshot = p.Snapshot + " (kept from an earlier attempt)"
	}
	plan.Items = append(plan.Items, "Current image: "+p.FromImage, "New image: "+p.ToImage+" ("+template+")", "Snapshot: "+snapshot)
	if p.TestLogins {
		plan.Items = append(plan.Items,
			"Logins: would be tested at this cluster's Kubernetes auth mounts, with a temporary role that grants nothing")
	}
	return []report.TextList{plan, listOf("Pods would be replaced in this order", p.Pods, func(pod PlannedPod) string {
		role := "standby"
		if pod.Active {
			role = "active"
		}
		return fmt.Sprintf("%s (%s, %s)", pod.Name, role, pod.Version)
	})}
}
