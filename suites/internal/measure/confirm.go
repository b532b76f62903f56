package measure

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/suites/internal/run/prompt"
)

// ErrDeclined means that the user did not confirm the faults of a test.
var ErrDeclined = prompt.ErrDeclined

// vaultID identifies a Vault across the handles of several tests.
type vaultID struct {
	server, namespace, workload string
}

// answers has the result of Confirm for each Vault.
var answers = struct {
	sync.Mutex
	byVault map[vaultID]error
}{byVault: map[vaultID]error{}}

// Confirm returns [ErrDeclined] unless the user consents to faults. [Load.Inject] calls it; call it yourself before you
// inject a fault with package fault.
//
// Options.Yes, --yes and $VAULTPROOF_YES are consent. Otherwise, a test in the foreground of a terminal names the cluster
// and prompts, once for each Vault. An unattended test continues, because the options of package vaulttest
// never select a cluster implicitly.
func (v *Vault) Confirm(ctx context.Context) error {
	if v.opts.Yes {
		return nil
	}
	id := vaultID{v.Config.Host, v.Namespace, v.Workload()}
	answers.Lock()
	defer answers.Unlock()
	if _, asked := answers.byVault[id]; !asked {
		answers.byVault[id] = confirm(ctx, id, v.opts.ContextName)
	}
	return answers.byVault[id]
}

func confirm(ctx context.Context, id vaultID, contextName string) error {
	if contextName == "" {
		contextName = cmp.Or(strings.Join(contextsOf(id.server), ", "), "unknown")
	}
	var description strings.Builder
	bounded.Fprintf(&description, "Context:  %s\nServer:   %s\nVault:    %s in namespace %s\n",
		contextName, id.server, id.workload, id.namespace)
	description.WriteString("\nThe tests of this package inject faults into this Vault.\n")
	err := prompt.Consent(ctx, prompt.Request{
		Named:    true,
		Describe: func() (string, error) { return description.String(), nil },
	})
	if err == nil {
		slog.Info("this test injects faults into Vault", "context", contextName, "server", id.server, "namespace", id.namespace)
	}
	return err
}

// contextsOf lists the contexts of the default kubeconfig that use an API server, whose address is often only an IP.
func contextsOf(server string) []string {
	rules := clientcmd.ClientConfigLoadingRules{Precedence: clientcmd.NewDefaultClientConfigLoadingRules().Precedence}
	config, err := rules.Load()
	if err != nil {
		return nil
	}
	var names []string
	for name, c := range config.Contexts {
		cluster := config.Clusters[c.Cluster]
		if cluster != nil && cluster.Server == server {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
