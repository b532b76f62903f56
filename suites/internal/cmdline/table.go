package cmdline

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
)

// LongestWalk limits the faults of one check. It leaves an hour of the longest run for the other checks.
const LongestWalk = 11 * time.Hour

// KeyForms summarizes what secretfile.ReadKeys accepts.
const KeyForms = "a file with one on each line, the output of 'vault operator init' or 'kubectl get secret', or a mounted Secret"

// row defines a flag. A word of Usage in backquotes names the value in the help.
type row struct {
	Name string
	value
	jobs  Job
	rules rule
	Usage string
}

type rule uint8

const (
	// notEmpty refuses an empty argument, which an unset variable causes, because omitting the flag has a meaning.
	notEmpty rule = 1 << iota
	// oneFile refuses a second file, which would replace the first. With gateRepeats, the gate reads all of them.
	oneFile
	gateRepeats
	// unshared ignores a flag of the same name that a test defines for its own purposes. Otherwise, the run uses its value.
	unshared
)

// The sets of jobs that several flags have in common.
const (
	profiles = Certify | Suites
	faults   = Failover | profiles
	checks   = Audit | faults
	all      = checks | Gate | Drill
	commands = all &^ Suites
	copies   = Gate | Drill
	deploys  = Failover | Certify
)

// group is a section of the help.
type group struct {
	title string
	rows  []row
}

// table has the flags in the order of the help.
func table(o *conformance.Options, v *Values) []group {
	const alwaysOn = "; always on for a Vault that vaultproof created for testing"
	return []group{{"Vault flags", []row{
		{"context", str(&o.Context), all, notEmpty, "`NAME` of your cluster's context in --kubeconfig, $KUBECONFIG or ~/.kube/config"},
		{"kubeconfig", str(&o.Kubeconfig), all, notEmpty, "kubeconfig `FILE` of your cluster"},
		{"namespace", str(&o.Namespace), all, notEmpty, "Vault's `NAMESPACE` (default: search for the only Vault in the cluster)"},
		{"target", str(&o.TargetFile), all, notEmpty | oneFile, "YAML `FILE` with target settings that cannot be discovered"},
		{"token-file", str(&o.TokenFile), all, unshared,
			"`FILE` that contains a Vault token with the job's policy; overrides tokenFile in the target file"},
		{"token-from-env", toggle(&o.TokenFromEnv), all, unshared, "read the Vault token from $VAULT_TOKEN, or else from ~/.vault-token"},
		{"keys-file", str(&o.KeysFile), all, notEmpty | oneFile | unshared,
			"`PATH` of the unseal or recovery keys: " + KeyForms + "; overrides sharesFile in the target file (default: the key store)"},
		{"custody-endpoint", str(&o.CustodyEndpoint), all, 0,
			"`HOST:PORT` at which this machine reaches the key store (default: from the ConfigMap vault-custody)"},
	}}, {"Check flags", []row{
		{"profile", str(&o.Profile), profiles, notEmpty, "`NAME` of the set of checks that the verdict requires: " +
			"quick (three faults, once each), audit (read-only), smoke (no faults), failover (faults, no hardening), any, " +
			"unprivileged, cluster, cluster-unprivileged, vault, resilience, tenancy or certify (the default on kind)"},
		{"profiles", str(&o.Profiles), profiles, notEmpty | oneFile, "YAML `FILE` of custom profiles, such as mine: [ACT-*, \"!ACT-05\"]"},
		{"list", toggle(&o.List), checks, 0, "list the selected checks and their effect on Vault, then exit"},
		{"run-checks", list(&o.RunChecks), checks, notEmpty,
			"run only the checks whose IDs match these comma-separated `GLOBS`, such as ACT-*,RES-01; a fault also selects RES-10"},
		{"seed", count(&o.Seed), checks, 0, "seed for samples, and for the order, targets and timing of faults (default or 0: from the clock)"},
	}}, {"Fault flags", []row{
		{"dry-run", toggle(&o.DryRun), faults, 0,
			"print the context, the Vault, each disruption, each lasting effect and the expected duration, and change nothing"},
		{"yes", toggle(&o.Yes), faults, unshared, "confirm the disruptions in your cluster, without a prompt"},
		{"faults", list(&o.GameDay.Faults), faults, notEmpty | unshared, "inject only the faults with these comma-separated `NAMES`, " +
			"in order: " + strings.Join(slices.Sorted(maps.Keys(conformance.NamedFaults)), ", ")},
		{"hold", duration(&o.GameDay.Hold, 0, LongestWalk), faults, unshared,
			"how long each fault of --faults lasts, unless it is instantaneous (default: 20s)"},
		{"trials", count(&o.Trials), faults | Gate, 0, "number of times to inject each fault " +
			"(default or 0: 3 for the loss of a pod, its process, a node, a zone or all pods; 1 for the others)"},
		{"load", count(&o.Load), faults, 0, "additional load in operations per second, not used to measure outages"},
		{"walk", duration(&o.Walk, time.Minute, LongestWalk), profiles, 0,
			"duration of the random walk through all faults (RES-13), at one fault per minute"},
		{"unseal", toggle(&o.Unseal), faults | Gate, unshared,
			"unseal restarted pods with the keys of --keys-file; with --manifests, instead of testing their unsealer"},
		{"restart-only-pod", toggle(&o.RestartOnlyPod), faults, unshared,
			"let checks restart a Vault that has one pod, which stays down if that pod does not return" + alwaysOn},
		{"replace-volume", toggle(&o.ReplaceVolume), faults, 0, "let REH-02 delete the PVC of one standby, which must then " +
			"replicate its data from the other pods" + alwaysOn + ", unless its volumes are retained"},
		{"renew-certificate", toggle(&o.RenewCertificate), profiles, unshared,
			"let TLS-10 replace Vault's certificate and private key" + alwaysOn},
		{"test-logins", toggle(&o.TestLogins), faults, unshared, "log in at each Kubernetes auth mount before and after every " +
			"disruption, with a temporary role that grants nothing; always on for the kind cluster"},
		{"via-ingress", toggle(&o.ViaIngress), faults, unshared,
			"measure outages through the Ingress, Gateway or Route in front of Vault, instead of its Service"},
	}}, {"Alert flags", []row{
		{"prometheus", str(&o.Prometheus), faults, notEmpty | unshared, "report the alerts that the Prometheus at `URL` fires during each fault"},
		{"prometheus-token-file", str(&o.PrometheusTokenFile), faults, unshared, "`FILE` that contains a bearer token for --prometheus"},
		{"expect-alerts", list(&o.GameDay.ExpectAlerts), faults, notEmpty | unshared,
			"fail unless these comma-separated `ALERTS` fire during each fault of --faults; FAULT=ALERT applies to one, " +
				`and ALERT{namespace="NAME"} selects another namespace than Vault's`},
		{"stop-if", str(&o.StopIf), faults, notEmpty | unshared, "halt the run when the PromQL `EXPRESSION` returns a series"},
	}}, {"Upgrade flags", []row{
		{"to", str(&v.Upgrade.To), Gate, 0, "`VERSION` or image to upgrade to, such as 2.0.4 (default: the version in --manifests)"},
		{"changes", str(&v.Upgrade.Changes), Gate, oneFile, "YAML `FILE` of Vault changes to check in addition to the built-in ones"},
		{"break-glass", toggle(&v.Upgrade.BreakGlass), Gate, 0,
			"read policies and audit devices with a root token that is generated from the unseal keys, and then revoked"},
		{"test-pod", toggle(&v.Upgrade.TestPod), Gate, 0, "start a test pod with the new image and the current configuration"},
		{"check-only", toggle(&v.Upgrade.CheckOnly), Gate, 0, "omit the rehearsal, which requires Vault Community Edition on Raft"},
		{"from-snapshot", str(&v.Upgrade.Snapshot), Gate, notEmpty,
			"restore the Raft snapshot in `FILE`, or - for standard input, instead of taking one"},
		{"test-command", str(&v.Upgrade.TestCommand), Gate, notEmpty,
			"run the shell `COMMAND` with VAULT_ADDR, VAULT_TOKEN and VAULT_CACERT of the upgraded copy; a failure is a finding"},
		{"certify", toggle(&v.Upgrade.Certify), Gate, 0, "also run the failover checks on kind with the new manifests; requires Docker"},
		{"rollout", toggle(&v.Upgrade.Rollout), Gate, 0, "roll out --manifests over --base on kind, instead of testing your Vault"},
	}}, {"Copy flags", []row{
		// Two copies take a few minutes, and their certificates are valid for a day.
		{"timeout", duration(&v.Copies.Timeout, 3*time.Minute, 12*time.Hour), copies, 0,
			"maximum duration; the copies are deleted after it, even if this process is killed"},
		{"allow-seal-access", toggle(&v.Copies.AllowSealAccess), copies, 0,
			"with auto-unseal, give the copies the seal's credentials and network access to the key service"},
		{"seal-secret", str(&v.Copies.SealSecret), copies, 0,
			"`NAME` of a Secret in Vault's namespace with the seal's environment variables for the copies"},
		{"seal-address", addresses(&v.Copies.SealAddresses), copies, 0,
			"`IP` addresses of a key service outside the cluster, separated by commas; they must serve nothing else"},
	}}, {"Verdict flags", []row{
		{"accepted", str(&o.Accepted), all, oneFile | gateRepeats,
			"YAML `FILE` of accepted findings, each with check, cause, object, reason, owner and until (a date)"},
		{"write-accepted", str(&o.WriteAccepted), all, unshared, "write the findings of this run to a new YAML `FILE`, for use with --accepted"},
		{"max-age", age(&v.Copies.MaxAge), Drill, 0, "maximum age of the backup (default: backup.maxAge of --target, or 48h)"},
		{"budgets", str(&o.Budgets), faults | Gate, notEmpty | oneFile, "YAML `FILE` of outage budgets, such as RES-01: 8s"},
		{"baseline", str(&o.Baseline), checks, notEmpty,
			"report.json `FILE` of an earlier run; checks that passed then must pass now, and outages must not be significantly longer"},
		{"require-promises", toggle(&o.RequirePromises), faults, unshared,
			"end as inconclusive if one of the four promises is not verified; only a profile with faults verifies them all"},
		{"fail-on-slowdown", toggle(&o.FailOnSlowdown), faults, unshared,
			"fail if outages are significantly longer than in the earlier runs in --artifacts (default: only warn)"},
		{"trend-since", date(&o.TrendSince), faults, unshared,
			"compare outages only with the runs since `DATE` (YYYY-MM-DD, UTC), to accept a slowdown (default: all runs)"},
	}}, {"Output flags", []row{
		{"output", format(&v.JSON), commands, 0, "`FORMAT` of standard output: text or json"},
		{"artifacts", str(&o.Artifacts), all, 0, "`DIR` that stores the page and the other results of each run"},
		{"keep", count(&o.Keep), all, 0,
			"number of runs of this job and Vault to keep, including this one; older ones are deleted (default or 0: keep all)"},
		{"junit", str(&o.JUnit), all, unshared, "write the results as JUnit XML to `FILE`"},
		{"webhook", address(&o.Webhook), all, 0, "post the verdict, its causes and the path of the report as JSON to `URL`"},
		{"metrics-file", str(&o.MetricsFile), all, 0, "write the result as metrics to `FILE` (*.prom), for node-exporter's textfile collector"},
		{"pushgateway", address(&o.Pushgateway), all, 0, "push the result as metrics to the Pushgateway at `URL`"},
		{"evidence", str(&o.Evidence), all, notEmpty, "write an in-toto attestation for the digests of the tested images to `FILE`"},
		{"key", str(&o.Key), all, notEmpty, "PEM `FILE` with the Ed25519 or ECDSA private key that signs the evidence (default: unsigned)"},
		{"cluster-name", str(&o.ClusterName), all, 0, "`NAME` of the cluster in reports and metrics (default: the API server's address)"},
	}}, {"Manifest flags", []row{
		{"manifests", str(&v.Manifests.Path), deploys | copies | Start, unshared,
			"`PATH` of your rendered manifests: a file, a directory, or - for standard input"},
		{"base", str(&v.Manifests.Base), Gate, 0, "with --manifests, the `PATH` of the manifests that are deployed now"},
		{"chart", str(&v.Manifests.Chart), deploys | copies, 0,
			"render a values file, Flux HelmRelease or Argo CD Application with the local Helm chart at `PATH`"},
		{"release", str(&v.Manifests.Release), deploys | copies, 0,
			"with --chart, the release `NAME` for a values file (default vault), or the HelmRelease or Application to select"},
		{"allow-privileged", toggle(&v.Manifests.AllowPrivileged), deploys | copies, 0, "with --manifests, also apply hostNetwork, " +
			"hostPath, privileged containers and cluster-wide permissions; such pods can take over this machine"},
		{"keep-sandbox", toggle(&v.Manifests.KeepSandbox), deploys | copies, 0, "with --manifests, leave Vault running afterward"},
	}}, {"Image flags", []row{
		{"registry", str(&o.Registry), all &^ Audit, 0, "`REGISTRY`, with an optional path, " +
			"that mirrors the images under their official names; see 'vaultproof images push' (default: the official registries)"},
		{"prober-image", str(&o.ProberImage), all &^ Audit, 0, "`IMAGE` of the load generator and the helper pods, or " + probe.NoImage +
			" to stream the prober into Vault's image (default: the one in --registry or preloaded on kind, else " + probe.NoImage + ")"},
	}}, {"Local kind cluster flags", []row{
		{"cluster", str(&v.Kind.Cluster), commands, 0, "`NAME` of the kind cluster"},
		{"images", choice(&v.Kind.Images, images.ParseMode), deploys | copies, 0, "`SOURCE` of the images: auto, pull or build"},
		{"kubernetes-version", str(&v.Kind.KubernetesVersion), deploys | Gate, 0,
			"minor `VERSION` of Kubernetes on the kind cluster, from " + images.KubernetesRange() + "; a cluster with another version " +
				"is recreated (default: an existing cluster keeps its version, and a new one gets " + images.DefaultKubernetes + ")"},
		{"vault-version", str(&v.Kind.VaultVersion), deploys | Start, unshared, "`VERSION` of the Vault that vaultproof deploys " +
			"(default: an existing Vault keeps its version, and a new one gets " + images.KindVault + ")"},
		{"seal", str(&v.Kind.Seal), deploys | Start, unshared,
			"`SEAL` of the Vault that vaultproof deploys: shamir, or gcpckms://KEY for a Cloud KMS key; on kind, gcpckms selects a " +
				"test key (default: an existing Vault keeps its seal, and a new one gets shamir)"},
		{"fill", str(&v.Kind.Fill), deploys, 0, "first fill the Vault on the kind cluster with synthetic data to `SIZE`: " +
			"the report.json of an audit, counts such as mounts=100,entities=200,leases=2000,data=30MB, or both"},
		{"patches", str(&v.Kind.Patches), deploys, 0,
			"apply the patches in the settings `FILE` of 'deploy' to the hardened Vault on the kind cluster"},
		{"keep-cluster", toggle(&v.Kind.Keep), Start, unshared, "leave the kind cluster running for the next test"},
		{"kind-cluster", str(&o.KindCluster), profiles, 0, "`NAME` of a kind cluster created by vaultproof whose nodes may be " +
			"powered off (default: --cluster-name, if vaultproof created that cluster)"},
		{"custody-admin", str(&o.CustodyAdmin), profiles, 0,
			"`URL` of the admin API of a test key store (default: the one of vaultproof's kind cluster)"},
	}}, {"Tenancy flags", []row{
		{"tenant-kubeconfig", str(&o.Tenants.Kubeconfig), profiles, notEmpty,
			"kubeconfig `FILE` of the tenant cluster; the tenancy checks are skipped without one"},
		{"engine", choice(&v.Kind.Engine, images.ParseEngine), Certify, 0, "`TOOL` that provisions tenants: terraform or tofu"},
		{"terraform", str(&o.Tenants.Terraform), profiles, 0,
			"`PATH` of the terraform or tofu binary that provisions tenants (default: from $PATH)"},
		{"terraform-mirror", str(&o.Tenants.Mirror), profiles, 0,
			"`DIR` with a filesystem mirror of the Terraform providers (default: the public registry)"},
	}}}
}
