package takeover

import (
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// warn publishes what the claim shows about a Vault with data. While the claim is unreadable, the last result remains.
func (w *Watcher) warn(user keys.User, history keys.History, unread error, vault Vault) {
	if unread != nil {
		if vault.Unsealed && user.Moved() {
			w.Board.Warn(status.SecondVault, secondVault(user, []string{user.Served}))
		}
		return
	}
	var second, incomplete string
	rivals, gaps := user.Rivals(history), history.Gaps()
	if len(rivals) > 0 && user.Standing(history).MayWrite() && (vault.Unsealed || user.Listed(history)) {
		second = secondVault(user, rivals)
	}
	if len(gaps) > 0 && !user.Copy {
		incomplete = user.Ring.Incomplete(gaps).Error() + ", so a superseded Vault could serve again. Enable them. If they " +
			"are destroyed, run `bootstrap take-over` in a pod of the Vault that must serve"
	}
	w.Board.Warn(status.SecondVault, second)
	w.Board.Warn(status.IncompleteClaim, incomplete)
}

func secondVault(user keys.User, rivals []string) string {
	return fmt.Sprintf("two Vaults may be serving from the same data: this one (%s) and %s. If this one is a clone or was "+
		"restored by mistake, remove it with `vaultproof remove --context CONTEXT -n NAMESPACE --data`. "+
		"If this one must serve, or the other no longer "+
		"exists, as after a change of the cluster's CA, run `bootstrap take-over --supersede %s` in this pod",
		keys.DeploymentOf(user.Holder), strings.Join(rivals, " and "), strings.Join(rivals, ","))
}
