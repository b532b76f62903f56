package fault

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// kindUnseal is the journal kind of a Vault whose restarted pods a run was unsealing. Its name is the path
// of the target file, or without one that of the keys file, so that the journal contains no unseal key.
const kindUnseal = "Unseal"

// unsealDetail is the detail of such an entry. Earlier releases wrote none.
type unsealDetail struct {
	Restarts []restart `json:"restarts,omitempty"`
	// KeysFile is the path that replaced sharesFile of the target file.
	KeysFile string `json:"keysFile,omitempty"`
}

// unsealTimeout is how long pods may take to start after the other faults are undone.
const unsealTimeout = 90 * time.Second

var _ = registerUndo(kindUnseal, unsealPods)

// notePods records the pods that exist in a namespace before the faults are undone.
func (r *recovery) notePods(ctx context.Context, namespace string) error {
	pods, err := r.client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("listing the pods that a killed run may have left sealed: %w", err)
	}
	if r.pods == nil {
		r.pods = map[types.UID]bool{}
	}
	for _, pod := range pods.Items {
		r.pods[pod.UID] = true
	}
	return nil
}

// unsealPods unseals the pods that a killed run left sealed, and reports the other sealed pods as kept.
func unsealPods(ctx context.Context, r *recovery, ref Ref) (bool, error) {
	pods, err := r.client.CoreV1().Pods(ref.Namespace).List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil || len(pods.Items) == 0 { // the Vault was removed
		return false, err
	}
	object := "any sealed pod in namespace " + ref.Namespace
	command := kubectl(ref.Namespace, "exec", "-it", "POD", "--", "vault", "operator", "unseal")
	if err := r.proveVault(ctx, object, command); err != nil {
		return false, err
	}
	var detail unsealDetail
	var until time.Time
	if ref.Detail == "" {
		until = r.endOfRun(ctx, r.entry.Run)
	} else if err := json.Unmarshal([]byte(ref.Detail), &detail); err != nil {
		return false, fmt.Errorf("reading the journal entry of %s: %w", ref, err)
	}
	for _, used := range []struct{ kind, path string }{{"keys file", detail.KeysFile}, {"target file", ref.Name}} {
		if _, err := os.Stat(used.path); used.path != "" && errors.Is(err, fs.ErrNotExist) {
			reason := "the killed run's " + used.kind + " " + used.path + " no longer exists"
			return false, &owned.Kept{Object: object, Reason: reason, Command: command}
		}
	}
	var file target.File
	if ref.Name != detail.KeysFile {
		file, err = target.LoadFile(ref.Name)
	}
	if err != nil {
		return false, err
	}
	file.TokenFile, file.Custody = "", nil // unsealing needs neither, and they may be gone
	ctx, cancel := context.WithTimeout(ctx, unsealTimeout)
	defer cancel()
	vault, err := target.Find(ctx, r.config, target.Options{Namespace: ref.Namespace, Settings: file, KeysFile: detail.KeysFile, ReadOnly: true})
	if err != nil {
		return false, err
	}
	if len(detail.Restarts) == 0 && until.IsZero() {
		return false, keepAllSealed(ctx, vault)
	}
	keys, err := vault.KeyHolder()
	if err != nil {
		return false, fmt.Errorf("%w; run `vaultproof recover` again, or unseal the pods manually", err)
	}
	u := newUnsealer(&Env{Client: r.client, Namespace: ref.Namespace, Container: vault.Container}, vault, keys)
	u.restarts, u.beforeRecovery, u.from, u.until = detail.Restarts, r.pods, r.entry.At, until
	err = keys.Finish(ctx)
	failed := r.reportKept(err)
	switch {
	case failed == nil:
		return keys.Count() > 0, nil
	case owned.IsKept(err): // other pods may be waiting for the one that stays sealed
		return false, fmt.Errorf("%w: %w", errPostponed, failed)
	}
	return false, fmt.Errorf("%w; run `vaultproof recover` again, or unseal the pods manually", failed)
}

// endOfRun returns when the Lease of a dead run expired, or the zero time if that is unknown.
func (r *recovery) endOfRun(ctx context.Context, run string) time.Time {
	claims, err := r.runs.claims(ctx)
	if err != nil {
		slog.Warn("cannot determine when a killed run ended", "run", run, "reason", err.Error())
	}
	for i := range claims {
		if claims[i].Labels[runLabel] == run {
			return renewedAt(&claims[i]).Add(claimTTL)
		}
	}
	return time.Time{}
}

// keepAllSealed reports each sealed pod as kept.
func keepAllSealed(ctx context.Context, vault *target.Target) error {
	states, err := vault.State(ctx)
	for i, s := range states {
		if s.Initialized && s.Sealed {
			err = errors.Join(err, keptSealed(&states[i].Pod, vault.Container, noRestart))
		}
	}
	return err
}
