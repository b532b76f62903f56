package conformance

import (
	"strings"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// anyCluster starts each kubectl command in the text of a check, because the user's current context may be another
// cluster's.
const anyCluster = "kubectl --context CONTEXT"

// InCluster replaces "kubectl --context CONTEXT" in a text with the command for the cluster of t, which may be nil. A
// run applies it to the messages, warnings and fixes of every check.
func InCluster(t *target.Target, text string) string {
	if t == nil || !strings.Contains(text, anyCluster) { // Kubectl reads the kubeconfig
		return text
	}
	return strings.ReplaceAll(text, anyCluster, t.Cluster.Kubectl(""))
}
