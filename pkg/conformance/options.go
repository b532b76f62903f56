package conformance

import (
	"context"
	"io"
	"os"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Options configures a run. Start from DefaultOptions. A literal can name the fields of the groups directly.
type Options struct {
	VaultOptions
	CheckOptions
	ConsentOptions
	VerdictOptions
	OutputOptions
	FixtureOptions
}

// VaultOptions select the Vault, and the credentials for it.
type VaultOptions struct {
	// Kubeconfig is the path of the kubeconfig file. Empty means $KUBECONFIG. If that is empty too, the run
	// uses ~/.kube/config if Context is set, and otherwise the service account of its pod.
	Kubeconfig string
	// Context is the kubeconfig context. Empty means the current context.
	Context string
	// Namespace is Vault's namespace. Empty means that the run searches for the only Vault in the cluster.
	Namespace string
	// TargetFile is the path of a file with the target settings that cannot be discovered; see target.File.
	TargetFile string
	// CustodyEndpoint overrides the address of the key store (host:port).
	CustodyEndpoint string
	// TokenFile is the path of a file with an admin token. It replaces tokenFile of the target file.
	TokenFile string
	// TokenFromEnv reads the admin token from $VAULT_TOKEN, or else from ~/.vault-token.
	TokenFromEnv bool
	// KeysFile is a file or a directory with the unseal or recovery keys. It replaces sharesFile of the target file.
	KeysFile string
	// Login gets the admin token from an auth method, if no other option specifies one. A run with flags reads it from the
	// environment.
	Login target.Login
}

// CheckOptions select the checks, their faults and their load.
type CheckOptions struct {
	// Profile selects the checks that the verdict requires. Empty means DefaultProfile on vaultproof's kind cluster, and
	// is refused elsewhere.
	Profile string
	// Profiles is the path of a file of additional profiles, each a list of globs over check IDs.
	Profiles string
	// RunChecks limits the run to the check IDs that match one of these globs. The verdict still
	// requires every check of the profile.
	RunChecks []string
	// Seed determines the order, targets and timing of faults. Zero means a seed from the clock, which the run prints.
	Seed int64
	// Trials is how many times each fault is injected. Zero means the default of each check.
	Trials int
	// Load is additional load in operations per second. It is not used to measure outages.
	Load int
	// Walk is the duration of the random walk through all faults.
	Walk time.Duration
	// GameDay selects faults by name.
	GameDay GameDay
	// Prometheus is the URL of a Prometheus, whose alerts the report shows for each fault. StopIf is a PromQL expression
	// that halts the run when it returns a series.
	Prometheus, StopIf string
	// PrometheusTokenFile is the path of a file with a bearer token for Prometheus.
	PrometheusTokenFile string
	// ViaIngress sends the load through the Ingress, Gateway or Route in front of Vault, instead of its Service.
	ViaIngress bool
	// Outside is an external HOST:PORT that other pods can reach and Vault's pods must not. The one in the
	// target file takes precedence. Empty means that no outbound connection is attempted.
	Outside string
	// Tenants configures the tenancy checks, which are skipped without its kubeconfig.
	Tenants Tenants
	// ProberImage is the image of the load generator and of every other pod that checks start. Without it
	// and Registry, the prober is streamed into Vault's image; see probe.ChooseImage.
	ProberImage string
	// Registry is a registry, with an optional path, that mirrors the official images under their own names.
	// ProberImage takes precedence.
	Registry string
}

// ConsentOptions permit what a run does not do by default.
type ConsentOptions struct {
	// DryRun prints the Plan instead of running it. Yes confirms the disruptions in a cluster other than vaultproof's own.
	// Without it, a terminal gets a prompt, and an unattended run requires Kubeconfig or Context.
	DryRun, Yes bool
	// ReplaceVolume lets REH-02 delete the PVC of one standby, which then replicates its data from
	// the other pods. It is implied for a Vault that vaultproof created for testing, unless the volume is retained.
	ReplaceVolume bool
	// RenewCertificate lets TLS-10 replace Vault's certificate and private key. It is implied for a Vault that vaultproof
	// created for testing.
	RenewCertificate bool
	// RestartOnlyPod lets checks restart a Vault that has one pod. It is implied for a Vault that vaultproof created for
	// testing.
	RestartOnlyPod bool
	// Unseal lets the run unseal restarted pods with the keys in KeysFile, or in sharesFile of the target file.
	Unseal bool
	// TestLogins lets the run log in at each Kubernetes auth mount of this cluster, with a temporary role that grants
	// nothing. It is implied on vaultproof's kind cluster.
	TestLogins bool
}

// VerdictOptions decide what passes.
type VerdictOptions struct {
	// Budgets is the path of a file of outage budgets.
	Budgets string
	// Accepted is the path of a file of accepted findings; see report.Acceptance.
	Accepted string
	// Acceptances are accepted in addition to those in the file.
	Acceptances []report.Acceptance
	// Baseline is the report.json of an earlier run, or its directory. This run must not be worse.
	Baseline string
	// RequirePromises makes the run inconclusive if one of the four promises is not verified.
	RequirePromises bool
	// FailOnSlowdown makes a slowdown since the earlier runs in Artifacts prevent certification. Otherwise it only warns.
	FailOnSlowdown bool
	// TrendSince excludes the runs that started before it from that comparison. Zero includes all runs.
	TrendSince time.Time
}

// OutputOptions select what a run writes, and where.
type OutputOptions struct {
	// Artifacts is the directory that gets one subdirectory per run.
	Artifacts string
	// Keep is the number of runs of this profile and Vault to keep in Artifacts, including this one. Older
	// ones are deleted. Zero keeps all runs.
	Keep int
	// ClusterName is the name of the cluster in the report.
	ClusterName string
	// JUnit is the path of a copy of the run's junit.xml.
	JUnit string
	// Evidence is the path to which the run writes its attestation for the tested images, and Key the path of the
	// private key that signs it. Without Key the attestation is unsigned.
	Evidence, Key string
	// MetricsFile is a file for node-exporter's textfile collector, and Pushgateway and Webhook are URLs.
	// Each one that is set receives the result when the report is written.
	MetricsFile, Pushgateway, Webhook string
	// WriteAccepted is the path of a new file for the findings of this run, in the format of Accepted.
	WriteAccepted string
	// List prints the checks instead of running them.
	List bool
	// ListProfile limits the list to the profile, because one was specified.
	ListProfile bool
	// Out receives the progress, the summary and the list. It never receives a secret.
	Out io.Writer
	// Verbose prints a line for every check, and a summary that omits nothing. So does --ginkgo.v.
	Verbose bool
	// NoSummary omits the summary, for a caller that makes the run part of its own verdict.
	NoSummary bool
}

// FixtureOptions describe a Vault that vaultproof has created for the test. Its commands and its library set them.
type FixtureOptions struct {
	// CustodyAdmin and KindCluster identify the test key store and the kind cluster, which let checks inject the key
	// store and node faults that the Kubernetes API cannot.
	CustodyAdmin, KindCluster string
	// TestNamespace is the UID of the namespace that package vaulttest created for its own stack. It proves that the
	// Vault in that namespace was created for testing, which permits irreversible steps.
	TestNamespace types.UID
	// Substitutions are listed in the report of a Vault that was deployed from adapted manifests.
	Substitutions []report.Substitution
	// Sandbox is that Vault's deployment.
	Sandbox Sandbox
}

// Tenants configures the tenancy checks.
type Tenants struct {
	// Kubeconfig is the path of the tenant cluster's kubeconfig file.
	Kubeconfig string
	// Terraform is the path of terraform or tofu. Empty means the one in $PATH.
	Terraform string
	// Mirror is a directory of providers, in the layout of a filesystem mirror. Empty means
	// the public registry.
	Mirror string
}

// DefaultOptions returns the options of a run without flags.
func DefaultOptions() Options {
	return Options{Artifacts: "artifacts", Walk: 10 * time.Minute, Out: os.Stdout}
}

// Sandbox is a Vault that vaultproof deployed from the user's manifests. Package fixtures/sandbox implements and
// describes it.
type Sandbox interface {
	Reapply(context.Context) error
	StoredKeys(context.Context) (places []string, err error)
	Initializer() string
	FirstPodRejoins() bool
}
