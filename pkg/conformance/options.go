package conformance

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/internal/announce"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Options configures a run. Start from DefaultOptions.
type Options struct {
	// Kubeconfig is the path of the kubeconfig file. Empty means $KUBECONFIG. If that is empty too, the run
	// uses ~/.kube/config if Context is set, and otherwise the service account of its pod.
	Kubeconfig string
	// Context is the kubeconfig context. Empty means the current context.
	Context string
	// Namespace is Vault's namespace. Empty means that the run searches for the only Vault in the cluster.
	Namespace string
	// TargetFile is the path of a file with the target settings that cannot be discovered; see target.File.
	TargetFile string
	// ClusterName is the name of the cluster in the report.
	ClusterName string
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
	// Artifacts is the directory that gets one subdirectory per run.
	Artifacts string
	// Keep is the number of runs to keep in Artifacts, including this one. Older runs are deleted when
	// this one starts. Zero keeps all runs.
	Keep int
	// Trials is how many times each fault is injected. Zero means the default of each check.
	Trials int
	// Load is additional load in operations per second. It is not used to measure outages.
	Load int
	// Walk is the duration of the random walk through all faults.
	Walk time.Duration
	// CustodyEndpoint overrides the address of the key store (host:port).
	CustodyEndpoint string
	// Outside is an external HOST:PORT that other pods can reach and Vault's pods must not. The one in the
	// target file takes precedence. Empty means that no outbound connection is attempted.
	Outside string
	// Budgets is the path of a file of outage budgets.
	Budgets string
	// Accepted is the path of a file of accepted findings; see report.Acceptance.
	Accepted string
	// Acceptances are accepted in addition to those in the file.
	Acceptances []report.Acceptance
	// Evidence is the path to which the run writes its attestation for the tested images, and Key the path of the
	// private key that signs it; see package evidence. Without Key the attestation is unsigned.
	Evidence, Key string
	// Baseline is the report.json of an earlier run, or its directory. This run must not be worse.
	Baseline string
	// RequirePromises makes the run inconclusive if one of the four promises is not verified.
	RequirePromises bool
	// FailOnSlowdown makes a slowdown since the earlier runs in Artifacts prevent certification. Otherwise it only warns.
	FailOnSlowdown bool
	// TrendSince excludes the runs that started before it from that comparison. Zero includes all runs.
	TrendSince time.Time
	// CustodyAdmin and KindCluster identify the test key store and the kind cluster. suites.Connect
	// creates CustodySwitch and Power from them.
	CustodyAdmin, KindCluster string
	// CustodySwitch and Power, if set, let checks inject key store and node faults, which
	// the Kubernetes API cannot do.
	CustodySwitch fault.CustodySwitch
	Power         fault.NodePower
	// Tenants configures the tenancy checks, which are skipped without its kubeconfig.
	Tenants Tenants
	// ProberImage is the image of the load generator and of every other pod that checks start. Without it
	// and Registry, the prober is streamed into Vault's image; see probe.ChooseImage.
	ProberImage string
	// Registry is a registry, with an optional path, that mirrors the official images under their own names.
	// ProberImage takes precedence.
	Registry string
	// Proofs is a directory of crash test results for builds of the sidecar, as `vaultproof certify` and the lab
	// write them. Empty means that only the results of earlier runs are used.
	Proofs string
	// ReplaceVolume lets REH-02 delete the PVC of one standby, which then replicates its data from
	// the other pods. It is implied for a Vault that vaultproof created for testing, unless the volume is retained.
	ReplaceVolume bool
	// RenewCertificate lets TLS-10 replace Vault's certificate and private key. It is implied for a Vault that vaultproof
	// created for testing.
	RenewCertificate bool
	// RestartOnlyPod lets checks restart a Vault that has one pod. It is implied for a Vault that vaultproof created for
	// testing.
	RestartOnlyPod bool
	// TestNamespace is the UID of the namespace that package vaulttest created for its own stack. It proves that the
	// Vault in that namespace was created for testing, which permits irreversible steps.
	TestNamespace types.UID
	// MetricsFile is a file for node-exporter's textfile collector, and Pushgateway and Webhook are URLs.
	// Each one that is set receives the result when the report is written.
	MetricsFile, Pushgateway, Webhook string
	// TokenFile is the path of a file with an admin token. It replaces tokenFile of the target file.
	TokenFile string
	// TokenFromEnv reads the admin token from $VAULT_TOKEN, or else from ~/.vault-token.
	TokenFromEnv bool
	// Login gets the admin token from an auth method, if no other option specifies one. OptionsFrom reads it from the
	// environment.
	Login target.Login
	// Unseal lets the run unseal restarted pods with the keys in sharesFile of the target file.
	Unseal bool
	// ViaIngress sends the load through the Ingress, Gateway or Route in front of Vault, instead of its Service.
	ViaIngress bool
	// TestLogins lets the run log in at each Kubernetes auth mount of this cluster, with a temporary role that grants
	// nothing. It is implied on vaultproof's kind cluster.
	TestLogins bool
	// WriteAccepted is the path of a new file for the findings of this run, in the format of Accepted.
	WriteAccepted string
	// DryRun prints the Plan instead of running it. Yes confirms the disruptions in a cluster other than vaultproof's own.
	// Without it, a terminal gets a prompt, and an unattended run requires Kubeconfig or Context.
	DryRun, Yes bool
	// List prints the checks instead of running them.
	List bool
	// listProfile limits the list to the profile, because one was specified.
	listProfile bool
	// Out receives the progress, the summary and the list. It never receives a secret.
	Out io.Writer
	// Verbose prints a line for every check, and a summary that omits nothing. So does --ginkgo.v.
	Verbose bool
	// NoSummary omits the summary, for a caller that makes the run part of its own verdict.
	NoSummary bool
	// ReportOut, if set, receives a copy of report.json when the run ends.
	ReportOut io.Writer
	// Substitutions are listed in the report of a Vault that was deployed from adapted manifests.
	Substitutions []report.Substitution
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
	// Sleeper, if set, pauses the tenant cluster during faults that do not involve tenants.
	Sleeper Sleeper
}

// DefaultOptions returns the options of a run without flags.
func DefaultOptions() Options {
	return Options{Artifacts: "artifacts", Walk: 10 * time.Minute, Out: os.Stdout}
}

// longestWalk leaves time for the other checks of a run.
const longestWalk = longestRun - time.Hour

// flags defines the flags of a run, each bound to its field. A row here adds the flag to `vaultproof certify` and to
// every test that runs the suites. A word in backquotes names the value in the help.
func (o *Options) flags() []runFlag {
	return []runFlag{
		stringFlag(&o.Kubeconfig, "kubeconfig",
			"kubeconfig `FILE` of Vault's cluster (default: $KUBECONFIG; with --context, ~/.kube/config; in a pod, its service account)"),
		stringFlag(&o.Context, "context", "`NAME` of the kubeconfig context (default: the current context)"),
		stringFlag(&o.Namespace, "namespace", "Vault's `NAMESPACE` (default: search for the only Vault in the cluster)"),
		stringFlag(&o.TargetFile, "target", "YAML `FILE` with target settings that cannot be discovered"),
		stringFlag(&o.TokenFile, "token-file",
			"`FILE` that contains a Vault token with the job's policy; overrides tokenFile in the target file").unshared(),
		boolFlag(&o.TokenFromEnv, "token-from-env", "read the Vault token from $VAULT_TOKEN, or else from ~/.vault-token").unshared(),
		stringFlag(&o.CustodyEndpoint, "custody-endpoint",
			"`HOST:PORT` at which this machine reaches the key store (default: from the ConfigMap vault-custody)"),
		stringFlag(&o.ClusterName, "cluster-name", "`NAME` of the cluster in the report (default: the API server's address)"),

		stringFlag(&o.Profile, "profile", "`NAME` of the set of checks that the verdict requires: "+
			"quick (three faults, once each), audit (read-only), smoke (no faults), failover (faults, no hardening), "+
			"any, unprivileged, cluster, cluster-unprivileged, certify, vault, resilience or tenancy"),
		stringFlag(&o.Profiles, "profiles", "YAML `FILE` of custom profiles, such as mine: [ACT-*, \"!ACT-05\"]"),
		listFlag(&o.RunChecks, "run-checks", "run only the checks whose IDs match these comma-separated `GLOBS`, such as ACT-*,RES-01; a fault also selects RES-10"),
		boolFlag(&o.List, "list", "list the checks and their effect on Vault, then exit; --profile and --run-checks filter the list"),
		boolFlag(&o.DryRun, "dry-run",
			"print the context, the Vault, each disruption, each lasting effect and the expected duration, and change nothing"),
		boolFlag(&o.Yes, "yes", "confirm the disruptions in your cluster, without a prompt").unshared(),

		countFlag(&o.Seed, "seed", "seed for the order, targets and timing of faults (default or 0: from the clock)"),
		countFlag(&o.Trials, "trials", "number of times to inject each fault "+
			"(default or 0: 3 for the loss of a pod, its process, a node, a zone or all pods; 1 for the others)"),
		countFlag(&o.Load, "load", "additional load in operations per second, not used to measure outages"),
		durationFlag(&o.Walk, time.Minute, longestWalk, "walk",
			"duration of the random walk through all faults (RES-13), at one fault per minute"),
		boolFlag(&o.ReplaceVolume, "replace-volume", "let REH-02 delete the PVC of one standby, which must then replicate its "+
			"data from the other pods; always on for a Vault that vaultproof created for testing, unless its volumes are retained"),
		boolFlag(&o.RenewCertificate, "renew-certificate",
			"let TLS-10 replace Vault's certificate and private key; always on for a Vault that vaultproof created for testing").unshared(),
		boolFlag(&o.RestartOnlyPod, "restart-only-pod", "let checks restart a Vault that has one pod, which stays down if "+
			"that pod does not return; always on for a Vault that vaultproof created for testing").unshared(),
		boolFlag(&o.Unseal, "unseal",
			"unseal restarted pods with the keys in sharesFile of the target file, for a Vault that is unsealed manually").unshared(),
		boolFlag(&o.TestLogins, "test-logins", "log in at each Kubernetes auth mount before and after every disruption, "+
			"with a temporary role that grants nothing; always on for the kind cluster").unshared(),
		boolFlag(&o.ViaIngress, "via-ingress",
			"measure outages through the Ingress, Gateway or Route in front of Vault, instead of its Service").unshared(),

		stringFlag(&o.Budgets, "budgets", "YAML `FILE` of outage budgets, such as RES-01: 8s"),
		stringFlag(&o.Accepted, "accepted",
			"YAML `FILE` of accepted findings, each with check, cause, object, reason, owner and until (a date)"),
		stringFlag(&o.WriteAccepted, "write-accepted",
			"write the findings of this run to a new YAML `FILE`, for use with --accepted").unshared(),
		stringFlag(&o.Baseline, "baseline",
			"report.json `FILE` of an earlier run; checks that passed then must pass now, and outages must not be significantly longer"),
		boolFlag(&o.RequirePromises, "require-promises",
			"end as inconclusive if one of the four promises is not verified; only a profile with faults verifies them all").unshared(),
		boolFlag(&o.FailOnSlowdown, "fail-on-slowdown",
			"do not certify if outages are significantly longer than in the earlier runs in --artifacts (default: only warn)").unshared(),
		dateFlag(&o.TrendSince, "trend-since",
			"compare outages only with the runs since `DATE` (YYYY-MM-DD, UTC), to accept a slowdown (default: all runs)").unshared(),

		stringFlag(&o.Artifacts, "artifacts", "`DIR` that stores the results of runs"),
		countFlag(&o.Keep, "keep",
			"number of runs to keep in the artifacts directory, including this one; older runs are deleted (default or 0: keep all)"),
		stringFlag(&o.Evidence, "evidence", "write an in-toto attestation for the digests of the tested images to `FILE`"),
		stringFlag(&o.Key, "key", "PEM `FILE` with the Ed25519 or ECDSA private key that signs the evidence (default: unsigned)"),
		stringFlag(&o.MetricsFile, "metrics-file", "write the result as metrics to `FILE` (*.prom), for node-exporter's textfile collector"),
		stringFlag(&o.Pushgateway, "pushgateway", "push the result as metrics to the Pushgateway at `URL`"),
		stringFlag(&o.Webhook, "webhook", "post the verdict, the failed checks and the path of the report as JSON to `URL`"),

		stringFlag(&o.Registry, "registry", "`REGISTRY`, with an optional path, "+
			"that mirrors the images under their official names; see 'vaultproof images push' (default: the official registries)"),
		stringFlag(&o.ProberImage, "prober-image", "`IMAGE` of the load generator and the test pods, or "+probe.NoImage+
			" to stream the prober into Vault's image "+
			"(default: the one in --registry or preloaded on kind, else "+probe.NoImage+")"),
		stringFlag(&o.CustodyAdmin, "custody-admin",
			"`URL` of the admin API of a test key store (default: the one of vaultproof's kind cluster)"),
		stringFlag(&o.KindCluster, "kind-cluster", "`NAME` of a kind cluster created by vaultproof whose nodes may be powered off "+
			"(default: --cluster-name, if vaultproof created that cluster)"),
		stringFlag(&o.Proofs, "proofs", "`DIR` with crash test results for this build of the sidecar, which BOOT-03 then reuses "+
			"(default: earlier runs in --artifacts; on the kind cluster, certify creates them)"),
		stringFlag(&o.Tenants.Kubeconfig, "tenant-kubeconfig",
			"kubeconfig `FILE` of the tenant cluster; the tenancy checks are skipped without one"),
		stringFlag(&o.Tenants.Terraform, "terraform", "`PATH` of the terraform or tofu binary that provisions tenants (default: from $PATH)"),
		stringFlag(&o.Tenants.Mirror, "terraform-mirror",
			"`DIR` with a filesystem mirror of the Terraform providers (default: the public registry)"),
	}
}

// validate checks the values that their type alone does not constrain.
func (o Options) validate() error {
	if err := kube.CheckRegistry(o.Registry); err != nil {
		return fmt.Errorf("--registry: %w", err)
	}
	return o.places().Check()
}

// places are the receivers of the result.
func (o Options) places() announce.Places {
	return announce.Places{MetricsFile: o.MetricsFile, Pushgateway: o.Pushgateway, Webhook: o.Webhook}
}

// proberImage returns the prober image that the user specified, or "".
func (o Options) proberImage() string {
	if o.Registry == "" {
		return o.ProberImage
	}
	return cmp.Or(o.ProberImage, kube.InRegistry(o.Registry, probe.DefaultImage))
}

// checkFiles verifies the files of the flags that are only used later in a run.
func (o Options) checkFiles() error {
	o.warnAboutShellSyntax(slog.Default())
	if err := (target.Options{File: o.TargetFile, TokenFile: o.TokenFile, TokenFromEnv: o.TokenFromEnv}).CheckFiles(); err != nil {
		return err
	}
	if o.WriteAccepted != "" {
		if err := report.CheckAcceptedPath(o.WriteAccepted); err != nil {
			return err
		}
	}
	if !o.Unseal {
		return nil
	}
	var file target.File
	var err error
	if o.TargetFile != "" {
		file, err = target.LoadFile(o.TargetFile)
	}
	if err == nil && file.SharesFile == "" {
		err = errors.New("--unseal requires the unseal keys: set sharesFile in the file given with --target")
	}
	return err
}

// seed returns the seed of the run, taken from the clock if none was given.
func (o Options) seed(now time.Time) int64 {
	if o.Seed != 0 {
		return o.Seed
	}
	return now.UnixNano()%1_000_000 + 1
}
