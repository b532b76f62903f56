package runbook

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// verifyTarget is the shell function that fails unless kubectl reaches the recorded StatefulSet.
	verifyTarget = "verify_target"
	// acceptedUID is the variable with which an operator accepts a StatefulSet that was recreated in the same
	// namespace, for example to resize its volumes.
	acceptedUID = "ROLLBACK_STATEFULSET_UID"
)

// Kubeconfig returns the value of $KUBECONFIG for printed commands, which must reach the same cluster from any shell.
func Kubeconfig(s target.ClusterSelection) (_ string, err error) {
	files := s.Files()
	for i := range files {
		if files[i], err = filepath.Abs(files[i]); err != nil {
			return "", err
		}
	}
	return strings.Join(files, string(os.PathListSeparator)), nil
}

// Setup returns the commands that must precede those of [Vault.Kubectl] in the same shell. They read the current
// context once, so that `kubectl config use-context` in another terminal does not interrupt a rollback.
func (v Vault) Setup() []string {
	var commands []string
	if v.Kubeconfig != "" {
		commands = append(commands, "export KUBECONFIG="+shell.Quote(v.Kubeconfig))
	}
	context := "$(kubectl config current-context < /dev/null 2> /dev/null || true)" // a pod has no context
	if v.Context != "" {
		context = shell.Quote(v.Context)
	}
	return append(commands, "vault_context="+context, v.defineVerifyTarget(),
		"vault_kubectl() { "+verifyTarget+" && "+v.unverifiedKubectl(`"$@"`)+"; }")
}

// Kubectl returns a kubectl command for Vault's namespace. Each one verifies its target first, because the kubeconfig
// or a tunnel can lead to another cluster at any time.
func (v Vault) Kubectl(format string, args ...any) string {
	return "vault_kubectl " + fmt.Sprintf(format, args...)
}

func (v Vault) unverifiedKubectl(args string) string {
	return `kubectl --context "$vault_context" -n ` + v.Namespace + " " + args
}

// defineVerifyTarget compares UIDs, which works while Vault is down. The StatefulSet's UID also identifies its
// namespace and cluster, so the operator needs no cluster-wide permission.
func (v Vault) defineVerifyTarget() string {
	uidOf := func(object string) string {
		return "$(" + v.unverifiedKubectl("get "+object+" -o 'jsonpath={.metadata.uid}'") + " < /dev/null)"
	}
	name := shell.Quote(v.describe())
	return subshellFunction(verifyTarget,
		"uid="+uidOf("statefulset/"+v.StatefulSet)+` && test -n "$uid" || `+
			abort(`Cannot read %s with context "%s". Check the kubeconfig and the context.`, name, `"$vault_context"`),
		`test "$uid" != `+shell.Quote(string(v.UID))+" || exit 0",
		`test "`+uidOf("namespace/"+v.Namespace)+`" = `+shell.Quote(string(v.NamespaceUID))+" || "+
			abort(`These commands are for %s, but context "%s" leads to another cluster or a recreated namespace. `+
				`Select the right context.`, name, `"$vault_context"`),
		`test "$uid" = "${`+acceptedUID+`-}" || `+
			abort("%s was recreated. If it is still the same Vault, run: export "+acceptedUID+"=%s", name, `"$uid"`))
}

// defineConfirmCluster defines a function that prints a warning and requires the cluster's name, which a habitual
// "y" or the next pasted line does not match.
func (v Vault) defineConfirmCluster() string {
	name := shell.Quote(bounded.Printable(v.Cluster))
	return subshellFunction("confirm_cluster",
		`printf '%s\nTo continue, enter the name of the cluster whose Vault data will be deleted (%s):\n' "$1" `+name+" >&2",
		`read -r answer && test -n "$answer" && test "$answer" = `+name)
}

func (v Vault) describe() string {
	return bounded.Printable(fmt.Sprintf("StatefulSet %s/%s in cluster %s", v.Namespace, v.StatefulSet, v.Cluster))
}
