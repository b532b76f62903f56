package fault

import (
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// HowToGrant names the commands that permit what the safeguards of a disruption read, in Kubernetes and in Vault.
func HowToGrant(namespace string) string {
	return "an administrator grants the permission with `vaultproof setup failover -n " + namespace + " --user USER | " +
		"kubectl --context ADMIN_CONTEXT apply -f -`, or in Vault with `vaultproof setup failover --policy | " +
		"vault policy write POLICY -` (for an upgrade, use `setup upgrade`)"
}

// WithGrant adds [HowToGrant] to the error of a denied request. It returns any other error unchanged.
func WithGrant(err error, namespace string) error {
	if !target.Denied(err) {
		return err
	}
	return fmt.Errorf("%w; %s", err, HowToGrant(namespace))
}
