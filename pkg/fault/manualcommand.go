package fault

import (
	"strings"

	quoting "github.com/vaultproof/vaultproof/pkg/base/shell"
)

// manualCommand returns a command that an operator can paste into a shell.
func manualCommand(args ...string) string {
	quoted := make([]string, len(args))
	for i, arg := range args {
		quoted[i] = quoting.Quote(arg)
	}
	return strings.Join(quoted, " ")
}

// kubectl is manualCommand for an object in a namespace.
func kubectl(namespace string, args ...string) string {
	return manualCommand(append([]string{"kubectl", "--namespace", namespace}, args...)...)
}
