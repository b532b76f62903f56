package measure

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Options selects the Vault and configures the test. The zero value selects the only Vault in the cluster.
type Options struct {
	// Namespace is Vault's namespace. Empty selects the only Vault in the cluster.
	Namespace string
	// File is the path of a target file, with settings that cannot be discovered. See target.File.
	File string
	// TokenFile and TokenFromEnv provide an admin token instead of the target file. See target.Options.
	TokenFile    string
	TokenFromEnv bool
	// KeysFile replaces sharesFile of the target file.
	KeysFile string

	// Image is a prober image for the load. Without one, the prober is streamed into a pod with Vault's image.
	Image string
	// Rate is the number of reads and writes per second. 0 means 25, which measures outages with a resolution
	// of 40 ms and uses a quarter of a CPU.
	Rate float64
	// Artifacts is the directory for fault journals. Empty means "artifacts" in the test's directory. The
	// journals are deleted once everything is undone.
	Artifacts string
	// Power powers nodes off and on, which the Kubernetes API cannot do. It is required to undo a
	// fault.PowerOff.
	Power fault.NodePower
	// KeyStore, if set, ends the key store faults that a killed run left behind.
	KeyStore fault.CustodySwitch
	// Disposable declares that the Vault was created for this test. Faults then continue after it has lost writes or was
	// not unsealed in time, and a stop condition ends only the current load.
	Disposable bool
	// RestartOnlyPod lets faults restart a Vault that has one pod, which stays down if that pod does not return.
	// Disposable implies it, and Yes does not.
	RestartOnlyPod bool
	// Accepted is the path of a file of accepted findings, for the restart preconditions; see report.Acceptance.
	Accepted string

	// Prometheus, PrometheusTokenFile and StopIf are those of conformance.Options.
	Prometheus, PrometheusTokenFile, StopIf string

	// Yes confirms the faults in advance; see [Vault.Confirm].
	Yes bool
	// ContextName is the kubeconfig context that the prompt and the report show. It selects nothing. By default, the
	// prompt shows the contexts of the default kubeconfig that have the same API server.
	ContextName string
}

// Vault is a Vault that was found in a cluster.
type Vault struct {
	*target.Target
	opts          Options
	withoutChecks bool
	stops         struct {
		announce sync.Once
		kept     atomic.Pointer[inject.Stop]
	}
}

// artifacts defaults to the directory in which the vaultproof command looks for journals.
func (v *Vault) artifacts() string { return cmp.Or(v.opts.Artifacts, "artifacts") }

// WithoutChecks returns the Vault without the restart preconditions, and with only the promise about writes. Use it if you
// verify each restart yourself, as an upgrade does. The faults of package fault still refuse to apply a pending change,
// unless fault.Env.Upgrading is set.
func (v *Vault) WithoutChecks() *Vault {
	return &Vault{Target: v.Target, opts: v.opts, withoutChecks: true}
}

// Find discovers the Vault that opts selects and checks the permissions to read its resources. It changes
// nothing.
func Find(ctx context.Context, config *rest.Config, opts Options) (*Vault, error) {
	found, err := target.Find(ctx, kube.Fast(config), target.Options{
		Cluster:   target.ClusterSelection{Context: cmp.Or(opts.ContextName, cmp.Or(contextsOf(config.Host)...))},
		Namespace: opts.Namespace, File: opts.File,
		TokenFile: opts.TokenFile, TokenFromEnv: opts.TokenFromEnv, KeysFile: opts.KeysFile,
	})
	if err != nil {
		return nil, err
	}
	if err := found.MustAllow(ctx, found.ReadPermissions()); err != nil {
		return nil, err
	}
	return On(found, opts), nil
}

// InSandbox returns the Vault of a deployed sandbox. It sets Power, Disposable and Yes in opts.
func InSandbox(ctx context.Context, s *sandbox.Sandbox, opts Options) (*Vault, error) {
	found, err := s.Vault(ctx)
	if err != nil {
		return nil, err
	}
	opts.Power, err = s.Power(ctx)
	if err != nil {
		return nil, err
	}
	opts.Disposable, opts.Yes = true, true
	return On(found, opts), nil
}

// On wraps a Vault that was already discovered. It ignores the options that select a Vault.
func On(found *target.Target, opts Options) *Vault { return &Vault{Target: found, opts: opts} }
