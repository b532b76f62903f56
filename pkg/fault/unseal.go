package fault

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// KindUnseal is the journal kind of a Vault whose restarted pods a run was unsealing. Its name is the path
// of the target file, so that the journal contains no unseal key.
const KindUnseal = "Unseal"

// unsealTimeout is how long pods may take to start after the other faults are undone.
const unsealTimeout = 90 * time.Second

var _ = registerUndo(KindUnseal, unsealPods)

// unsealPods unseals the pods that a killed run left sealed.
func unsealPods(ctx context.Context, r *recovery, ref Ref) (bool, error) {
	if _, err := os.Stat(ref.Name); errors.Is(err, fs.ErrNotExist) {
		slog.Warn("a killed run was unsealing pods, and its target file no longer exists: unseal sealed pods manually",
			"namespace", ref.Namespace, "file", ref.Name)
		return false, nil
	}
	pods, err := r.client.CoreV1().Pods(ref.Namespace).List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil || len(pods.Items) == 0 { // the Vault was removed
		return false, err
	}
	file, err := target.LoadFile(ref.Name)
	if err != nil {
		return false, err
	}
	file.TokenFile, file.Custody = "", nil // unsealing needs neither, and they may be gone
	ctx, cancel := context.WithTimeout(ctx, unsealTimeout)
	defer cancel()
	vault, err := target.Find(ctx, r.config, target.Options{Namespace: ref.Namespace, Settings: file, ReadOnly: true})
	if err != nil {
		return false, err
	}
	keys, err := vault.KeyHolder()
	if err == nil {
		err = keys.Finish(ctx)
	}
	if err != nil {
		return false, fmt.Errorf("%w; run `vaultproof recover` again, or unseal the pods manually", err)
	}
	return true, nil
}
