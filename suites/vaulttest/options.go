package vaulttest

import (
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/fault/alerts"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Options selects a cluster and a Vault. The zero value deploys the hardened stack on a local kind cluster.
type Options struct {
	// Kubeconfig and Context select your cluster instead of kind. $KUBECONFIG and ~/.kube/config are read only if Context
	// is set. Without Stack, the test uses the Vault that already runs there.
	Kubeconfig, Context string
	// Stack is a settings file, as `vaultproof deploy --example` prints it. The test deploys that stack to a new
	// namespace of your cluster, and removes it with its data and keys.
	Stack string
	// Patches is a settings file, of which only the patches are applied to the hardened stack on kind.
	Patches string
	// Settings are sizes and patches as Go values, for the hardened stack on kind or that of Stack.
	Settings *Settings
	// Manifests is a file or directory of rendered manifests, which the test runs on kind instead of the hardened stack.
	Manifests string
	// Unseal makes vaultproof unseal restarted pods instead of the unsealer in Manifests. Without it, an unsealer that
	// cannot work on kind makes a verdict on faults inconclusive.
	Unseal bool
	// Namespace is Vault's namespace. The default is that of Stack or Manifests, or of the only Vault in your cluster.
	// On kind, a hardened stack outside the namespace "vault" is removed unless Keep is set. It has no ingress, and
	// Certify cannot inject key store faults or test tenants there.
	Namespace string
	// TargetFile has the settings of an existing Vault that cannot be discovered, such as its token; see target.File.
	TargetFile string
	// TokenFile is a file with an admin token of an existing Vault. TokenFromEnv reads it from $VAULT_TOKEN, or else from
	// ~/.vault-token. Either replaces the token of TargetFile.
	TokenFile    string
	TokenFromEnv bool
	// KeysFile has the unseal or recovery keys of an existing Vault. It replaces sharesFile of TargetFile.
	KeysFile string
	// VaultVersion is the version to deploy, such as 1.21.4.
	VaultVersion string
	// Seal is the seal of the hardened stack: "shamir", or "gcpckms://" and the name of a Cloud KMS key. On kind,
	// "gcpckms" selects a test key. By default, an existing stack keeps its seal.
	Seal stack.Seal
	// Registry mirrors the official images.
	Registry string
	// Fill adds synthetic data to the Vault on kind until it has a size: the path of an audit's report.json, counts such
	// as "mounts=100,entities=200,leases=2000,data=30MB", or the path followed by counts.
	Fill string

	// Yes skips the prompt before the faults in your cluster: see [Vault.Confirm].
	Yes bool
	// Keep leaves the kind cluster, or the Stack, for the next test. The first test without Keep deletes it, unless
	// the command created the cluster, as in `make up`.
	Keep bool
	// SetUpMachine lets a test that runs as root install missing packages and start Docker.
	SetUpMachine bool
	// Artifacts is the directory for reports. The default is "artifacts" in the test's directory.
	Artifacts string
	// RequirePromises makes the verdict of [Vault.Certify] and [Vault.Report] inconclusive if a promise is not verified.
	RequirePromises bool
	// RestartOnlyPod lets faults and checks restart your existing Vault although it has only one pod. Yes does not. Tests
	// that share a Vault use the value of the one that started it.
	RestartOnlyPod bool
	// Accepted is the path of a file of accepted findings, for the checks and for the restart preconditions of faults.
	Accepted string
	// RecoveryTimeout is how long [Vault.Inject] holds a fault while Vault or your application is down, and how long it
	// waits for the application before and after the fault. The default is one minute.
	RecoveryTimeout time.Duration
	// Prometheus is the URL of your Prometheus. Each result and report then has the alerts that fired during its fault.
	// StopIf is a PromQL expression that ends the fault, and fails the test, when it returns a series. Tests that share a
	// Vault use the values of the one that started it.
	Prometheus, StopIf string
	// PrometheusTokenFile is the path of a file with a bearer token for Prometheus.
	PrometheusTokenFile string
}

func (o Options) selection() target.ClusterSelection {
	return target.ClusterSelection{Kubeconfig: o.Kubeconfig, Context: o.Context}
}

// contextName returns the kubeconfig context of the user's cluster, or "" if no context is selected.
func (o Options) contextName() string {
	if !o.selection().IsUserCluster() {
		return ""
	}
	return o.selection().ContextName()
}

func (o Options) validate() error {
	onKind := !o.selection().IsUserCluster()
	prometheusErr := alerts.Server{Address: o.Prometheus, TokenFile: o.PrometheusTokenFile}.Check()
	switch existing := !onKind && o.Stack == ""; {
	case onKind && o.Stack != "":
		return errors.New("Options.Stack is for your own cluster: set Context or Kubeconfig, or use Patches to try its patches on kind")
	case o.Patches != "" && (!onKind || o.Manifests != ""):
		return errors.New("Options.Patches change only the hardened stack on kind: omit Context, Kubeconfig and Manifests")
	case !onKind && o.Manifests != "":
		return errors.New("Options.Manifests run only on kind: omit Context and Kubeconfig")
	case o.Unseal && o.Manifests == "":
		return errors.New("Options.Unseal applies only to Manifests: set that, or omit it")
	case !onKind && o.Fill != "":
		return errors.New("Options.Fill writes only to a test Vault on kind: omit Context and Kubeconfig")
	case !existing && o.TargetFile != "":
		return errors.New("Options.TargetFile describes an existing Vault: set Context or Kubeconfig, and omit Stack")
	case !existing && o.KeysFile != "":
		return errors.New("Options.KeysFile is for an existing Vault: set Context or Kubeconfig, and omit Stack")
	case !existing && (o.TokenFile != "" || o.TokenFromEnv):
		return errors.New("Options.TokenFile and TokenFromEnv are for an existing Vault: set Context or Kubeconfig, and omit Stack")
	case existing && o.VaultVersion != "":
		return errors.New("Options.VaultVersion does not change an existing Vault: omit it, or set Stack")
	case o.Seal != "" && (existing || o.Manifests != ""):
		return errors.New("Options.Seal applies only to the hardened stack: omit it, or use kind without Manifests, or set Stack")
	case o.Settings != nil && (existing || o.Manifests != ""):
		return errors.New("Options.Settings apply only to the hardened stack: use kind without Manifests, or set Stack")
	case o.StopIf != "" && o.Prometheus == "":
		return errors.New("Options.StopIf requires Options.Prometheus")
	case o.PrometheusTokenFile != "" && o.Prometheus == "":
		return errors.New("Options.PrometheusTokenFile requires Options.Prometheus")
	case o.Prometheus != "" && prometheusErr != nil:
		return fmt.Errorf("Options.Prometheus %w", prometheusErr)
	case o.RecoveryTimeout < 0 || o.RecoveryTimeout > maxRecoveryTimeout:
		return fmt.Errorf("Options.RecoveryTimeout is %s: set a positive value of at most %s", o.RecoveryTimeout, maxRecoveryTimeout)
	}
	_, err := o.Settings.patches()
	if err != nil || onKind {
		return err
	}
	return o.selection().RequireContext()
}
