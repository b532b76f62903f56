package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run/announce"
)

// Clients are the live counterpart of a run's settings. Each one is optional.
type Clients struct {
	// Power and CustodySwitch inject node and key store faults.
	Power         fault.NodePower
	CustodySwitch fault.CustodySwitch
	// Outside is the external test host of the kind cluster. Options.Outside takes precedence.
	Outside string
	// Sleeper pauses the tenant cluster during faults that do not involve tenants.
	Sleeper Sleeper
	// ReportOut receives a copy of report.json when the run ends.
	ReportOut io.Writer
}

// Sleeper pauses a cluster while it is not needed, and resumes it.
type Sleeper interface {
	// Rest pauses the cluster. It keeps its state and stops responding.
	Rest(ctx context.Context) error
	// Wake resumes the cluster and waits until it responds.
	Wake(ctx context.Context) error
}

// longestWalk leaves time for the other checks of a run.
const longestWalk = longestRun - time.Hour

// flagsOf defines the flags of a run, each bound to its field. A row here adds the flag to `vaultproof certify` and to
// every test that runs the suites. A word in backquotes names the value in the help.
func flagsOf(o *conformance.Options) []*runFlag {
	return []*runFlag{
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
		listFlag(&o.GameDay.Faults, "faults",
			"inject only the faults with these comma-separated `NAMES`, in order: "+strings.Join(FaultNames(), ", ")).unshared(),
		durationFlag(&o.GameDay.Hold, 0, longestWalk, "hold",
			"how long each fault of --faults lasts, unless it is instantaneous (default: 20s)").unshared(),
		stringFlag(&o.Prometheus, "prometheus", "report the alerts that the Prometheus at `URL` fires during each fault").unshared(),
		stringFlag(&o.PrometheusTokenFile, "prometheus-token-file", "`FILE` that contains a bearer token for --prometheus").unshared(),
		listFlag(&o.GameDay.ExpectAlerts, "expect-alerts",
			"fail unless these comma-separated `ALERTS` fire during each fault of --faults; FAULT=ALERT applies to one, "+
				`and ALERT{namespace="NAME"} selects another namespace than Vault's`).unshared(),
		stringFlag(&o.StopIf, "stop-if", "halt the run when the PromQL `EXPRESSION` returns a series").unshared(),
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
		stringFlag(&o.Tenants.Kubeconfig, "tenant-kubeconfig",
			"kubeconfig `FILE` of the tenant cluster; the tenancy checks are skipped without one"),
		stringFlag(&o.Tenants.Terraform, "terraform", "`PATH` of the terraform or tofu binary that provisions tenants (default: from $PATH)"),
		stringFlag(&o.Tenants.Mirror, "terraform-mirror",
			"`DIR` with a filesystem mirror of the Terraform providers (default: the public registry)"),
	}
}

// validateOptions checks the values that their type alone does not constrain.
func validateOptions(o conformance.Options) error {
	if err := kube.CheckRegistry(o.Registry); err != nil {
		return fmt.Errorf("--registry: %w", err)
	}
	return placesOf(o).Check()
}

// placesOf are the receivers of the result.
func placesOf(o conformance.Options) announce.Places {
	return announce.Places{MetricsFile: o.MetricsFile, Pushgateway: o.Pushgateway, Webhook: o.Webhook}
}

// proberImageOf returns the prober image that the user specified, or "".
func proberImageOf(o conformance.Options) string {
	if o.Registry == "" {
		return o.ProberImage
	}
	return cmp.Or(o.ProberImage, kube.InRegistry(o.Registry, probe.DefaultImage))
}

// checkFiles verifies the files of the flags that are only used later in a run.
func checkFiles(o conformance.Options) error {
	warnAboutShellSyntax(o, slog.Default())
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

// seedOf returns the seed of the run, taken from the clock if none was given.
func seedOf(o conformance.Options, now time.Time) int64 {
	if o.Seed != 0 {
		return o.Seed
	}
	return now.UnixNano()%1_000_000 + 1
}

var quotedOrCommented = regexp.MustCompile(`^["']|(^|\s)#`)

// warnAboutShellSyntax covers the settings of the nightly run's values.env that Kubernetes does not validate. It omits
// the value, which can be a credential.
func warnAboutShellSyntax(o conformance.Options, log *slog.Logger) {
	for name, value := range map[string]string{"cluster-name": o.ClusterName, "pushgateway": o.Pushgateway, "webhook": o.Webhook} {
		if quotedOrCommented.MatchString(value) {
			log.Warn("the value of --" + name + " includes quotes or a comment: if it comes from values.env, remove them there")
		}
	}
}
