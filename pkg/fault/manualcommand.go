package fault

import (
	"strings"

	quoting "github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// manualCommand returns a command that an operator can paste into a shell.
func manualCommand(args ...string) string {
	quoted := make([]string, len(args))
	for i, arg := range args {
		quoted[i] = quoting.Quote(arg)
	}
	return strings.Join(quoted, " ")
}

// kubectl is manualCommand for an object in a namespace, or in none. A fault knows only the API server's address, so
// the context is a placeholder.
func kubectl(namespace string, args ...string) string {
	return target.ClusterSelection{}.Kubectl(namespace) + " " + manualCommand(args...)
}
