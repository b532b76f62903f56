package conformance

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/internal/announce"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Options are what a run can be told. DefaultOptions fills in all of them.
type Options struct {
	// Kubeconfig is the path of the kubeconfig; empty means $KUBECONFIG, or the
	// service account of the pod that runs this.
	Kubeconfig string
	// Context in the kubeconfig; empty means its current one.
	Context string
	// Namespace of the Vault; empty means: find the only one.
	Namespace string
	// TargetFile says what cannot be found of the Vault by the labels of the common
	// charts; see target.File. Empty means: find all.
	TargetFile string
	// ClusterName is what the report calls the cluster.
	ClusterName string
	// Profile says which checks the verdict demands.
	Profile string
	// Profiles is a file of profiles beside the built-in ones: names with globs over check ids.
	Profiles string
	// RunChecks narrows what runs down to ids that match one of the globs. It
	// does not narrow what the verdict demands.
	RunChecks []string
	// Seed decides order, targets and timing. Zero means: take one from the
	// clock, and print it.
	Seed int64
	// Artifacts is the directory that gets one subdirectory per run.
	Artifacts string
	// Keep is how many runs stay there, this one among them: the oldest go when it begins.
	// Zero keeps all.
	Keep int
	// Trials is how often each fault is injected; 0: as often as its check says.
	Trials int
	// Load is how many operations a second go to Vault beside those that outages are timed
	// by, from as many pods as it takes.
	Load int
	// Walk is how long the random walk through all faults goes on.
	Walk time.Duration
	// CustodyEndpoint overrides the address of custody (host:port).
	CustodyEndpoint string
	// Outside is a HOST:PORT beyond the cluster that answers its pods, and that Vault's must not
	// reach; one that the target file names comes first. Empty means: try no connection out.
	Outside string
	// Budgets is a file of outage budgets.
	Budgets string
	// Accepted is a file of findings that are accepted; see report.Acceptance.
	Accepted string
	// Evidence is a file for what the run certifies about the images that it tested, and Key the path of
	// the private key that signs it; see package evidence. Empty means: none, and a statement that
	// nobody signed.
	Evidence, Key string
	// Baseline is the report.json of an earlier run, or its directory, that this
	// one must not be worse than. Empty means: no comparison.
	Baseline string
	// CustodyAdmin and KindCluster name what can break custody and nodes, for
	// the program that makes CustodySwitch and Power of them.
	CustodyAdmin, KindCluster string
	// CustodySwitch and Power, if set, let checks break custody and nodes, which
	// the Kubernetes API cannot.
	CustodySwitch fault.CustodySwitch
	Power         fault.NodePower
	// Tenants says where tenants are and what sets them up. Without a kubeconfig the checks
	// of tenancy are skipped.
	Tenants Tenants
	// ProberImage is the image of the load and of every other pod that checks start; empty
	// means probe.DefaultImage.
	ProberImage string
	// Registry, and a folder in it, that has copies of the official images under their own names, for a
	// cluster that reaches no other. ProberImage comes before it.
	Registry string
	// Proofs is a folder with crash matrices of builds of the sidecar, each made once by
	// `vaultproof certify` or the lab; empty means that only those of earlier runs count.
	Proofs string
	// ReplaceVolume lets REH-02 delete the data volume of one standby, which then takes its data from
	// the others. Those of a stack that vaultproof deployed it replaces without being told.
	ReplaceVolume bool
	// MetricsFile is a file for node-exporter's textfile collector, and Pushgateway and Webhook are URLs:
	// they are told the outcome when the report is written. Empty ones are not.
	MetricsFile, Pushgateway, Webhook string
	// TokenFile is the path of a file with an admin token. It replaces tokenFile of the target file.
	TokenFile string
	// Unseal lets the run unseal restarted pods with the keys in sharesFile of the target file.
	Unseal bool
	// ViaIngress sends the load through the Ingress, Gateway or Route in front of Vault, instead of its Service.
	ViaIngress bool
	// WriteAccepted is the path of a new file for the findings of this run, in the format of Accepted.
	WriteAccepted string
	// DryRun prints the Plan instead of running it. Yes skips the prompt that a terminal gets before a run disrupts a
	// cluster other than vaultproof's own.
	DryRun, Yes bool
	// List prints the checks instead of running them.
	List bool
	// listProfile narrows the list to the profile, because one was given.
	listProfile bool
	// Out gets the summary and the list. It never gets a secret.
	Out io.Writer
}

// Tenants is what a run is told of tenants.
type Tenants struct {
	// Kubeconfig is the path of that of the tenant cluster.
	Kubeconfig string
	// Terraform is the path of terraform or tofu; empty means the one in PATH.
	Terraform string
	// Mirror is a directory of providers, in the layout of a filesystem mirror; empty means
	// the public registry.
	Mirror string
	// Sleeper, if set, stops the cluster while faults are injected that are not about tenants.
	Sleeper Sleeper
}

// DefaultOptions are those of a run without any flag.
func DefaultOptions() Options {
	return Options{Profile: "certify", Artifacts: "artifacts", Walk: 10 * time.Minute, Out: os.Stdout}
}

// RegistryUsage is what the flag -registry does, in every command.
const RegistryUsage = "registry, and a folder in it, that has the images under their official names, as the command images push puts them there; default: the official registries"

// longestWalk leaves time for the other checks of a run.
const longestWalk = longestRun - time.Hour

// ErrNotAsked means that the process was given none of our flags, so it was
// most likely started to run unit tests.
var ErrNotAsked = errors.New("no cluster was given: run with -args -kubeconfig FILE -profile PROFILE")

// RegisterFlags adds the flags of a run, and those of Ginkgo, to the flags of a program that is
// no test. One that has the name of a flag in set is left out, and the value of that flag
// serves. OptionsFrom reads them. A test needs no call: its command line accepts them.
func RegisterFlags(set *flag.FlagSet) {
	registerFlags(set, DefaultOptions())
	flag.VisitAll(func(f *flag.Flag) {
		if strings.HasPrefix(f.Name, "ginkgo.") && set.Lookup(f.Name) == nil {
			set.Var(f.Value, f.Name, f.Usage) // the value is Ginkgo's own variable
		}
	})
}

func registerFlags(set *flag.FlagSet, d Options) {
	text := func(name, value, usage string) {
		// Another library in the same program may own the name already
		// (controller-runtime registers -kubeconfig); its value then serves.
		if set.Lookup(name) == nil {
			set.String(name, value, usage)
		}
	}
	text("kubeconfig", d.Kubeconfig, "kubeconfig of the cluster with the Vault to test; default $KUBECONFIG, in a pod its service account")
	text("context", d.Context, "context in the kubeconfig; default its current one")
	text("namespace", d.Namespace, "namespace of the Vault; default: find the only one")
	text("target", d.TargetFile, "YAML file that says what cannot be found of the Vault by labels; default: find all")
	text("cluster-name", d.ClusterName, "name of the cluster in the report; default the server's address")
	text("profile", d.Profile, "what the verdict demands: smoke (no fault), failover (faults, no hardening), any, unprivileged, cluster, cluster-unprivileged, certify, vault, resilience or tenancy")
	text("profiles", d.Profiles, "YAML file of profiles of your own for -profile, such as mine: [ACT-*, \"!ACT-05\"]")
	text("run-checks", "", "run only the checks whose ids match these comma-separated globs, e.g. ACT-*,RES-01")
	text("seed", "0", "seed of order, targets and timing; 0 takes one from the clock")
	text("artifacts", d.Artifacts, "directory for the run's results")
	text("keep", strconv.Itoa(d.Keep), "how many runs stay in that directory, this one among them: the oldest are deleted; 0 keeps all")
	text("trials", strconv.Itoa(d.Trials), "how often each fault is injected; 0: five times for the common ones (a pod, its process, node or zone, all pods), once for the others")
	text("load", "0", "operations a second that go to Vault beside those that outages are timed by, from as many pods as it takes")
	text("walk", d.Walk.String(), "how long the random walk through all faults (RES-13) goes on, one fault a minute")
	text("custody-endpoint", d.CustodyEndpoint, "host:port of custody as this machine reaches it; default as in ConfigMap vault-custody")
	text("budgets", d.Budgets, "YAML file of outage budgets, ID: duration")
	text("accepted", d.Accepted, "YAML file of accepted findings, a list of check, reason, owner and until (a date): these checks may fail until then")
	text("evidence", d.Evidence, "file for what the run certifies about the images that it tested, by their digests: an in-toto statement")
	text("key", d.Key, "private key in PEM that signs the evidence, ed25519 or ECDSA; default: leave it unsigned")
	text("baseline", d.Baseline, "report.json of an earlier run: what passed then has to pass now, and no fault may take longer beyond the noise of both runs")
	text("custody-admin", "", "URL of the admin interface of a custody server made for tests; default: that of the kind cluster, if vaultproof made it")
	text("kind-cluster", "", "kind cluster made by vaultproof whose nodes may be turned off; default: the one that -cluster-name names, if vaultproof made it")
	text("tenant-kubeconfig", "", "kubeconfig of the cluster that tenants run in; without it the checks of tenancy are skipped")
	text("terraform", "", "path of the terraform or tofu that sets tenants up; default: the one in $PATH")
	text("terraform-mirror", "", "directory that Terraform's providers are taken from (filesystem mirror); default: the public registry")
	text("prober-image", "", "image of the load, for a cluster that takes it from a registry of its own; default "+probe.DefaultImage)
	text("registry", d.Registry, RegistryUsage)
	text("metrics-file", d.MetricsFile, "file *.prom that gets the outcome as metrics, for the textfile collector of node-exporter")
	text("pushgateway", d.Pushgateway, "URL of a Pushgateway that gets the outcome as metrics")
	text("webhook", d.Webhook, "URL that gets the outcome as JSON: verdict, failed checks, path of the report")
	text("proofs", "", "folder with crash matrices of this build of the sidecar, so that BOOT-03 need not make one; default: those of earlier runs in -artifacts, and for vaultproof certify on kind the one that it makes")
	text("token-file", "", "file that contains an admin token for Vault; replaces tokenFile of the target file")
	text("write-accepted", "", "new YAML file that records the findings of this run, for use with -accepted")
	toggle := func(name, usage string) {
		if set.Lookup(name) == nil {
			set.Bool(name, false, usage)
		}
	}
	toggle("replace-volume", "let REH-02 delete the data volume of one standby, which must then replicate its data from the other pods; always on for the stack that vaultproof deployed, unless its volumes are retained")
	toggle("unseal", "unseal restarted pods with the keys in sharesFile of the target file, for a Vault that is unsealed manually")
	toggle("via-ingress", "measure outages through the Ingress, Gateway or Route in front of Vault, instead of its Service")
	toggle("dry-run", "print the context, the Vault, each disruption and the expected duration, and change nothing")
	toggle("yes", "do not prompt before disrupting a cluster other than the kind cluster; only a terminal is prompted")
	toggle("list", "list the checks, those of -profile or -run-checks if given, and exit (go test hides it without -v)")
}

// OptionsFromFlags reads the options from the command line. It returns
// ErrNotAsked if none of them was given: chaos must never start because a
// KUBECONFIG happened to be set while unit tests ran.
//
// Flags of a run that the command line lacks by then have their defaults. One whose name the
// program has taken for a flag of its own has the value of that flag.
func OptionsFromFlags() (Options, error) {
	registerFlags(flag.CommandLine, DefaultOptions())
	return optionsFrom(flag.CommandLine)
}

func optionsFrom(set *flag.FlagSet) (Options, error) {
	if set.NArg() == 0 && !asked(set) {
		return DefaultOptions(), ErrNotAsked
	}
	return OptionsFrom(set)
}

// OptionsFrom reads the options from flags that RegisterFlags added and that were parsed.
func OptionsFrom(set *flag.FlagSet) (Options, error) {
	o := DefaultOptions()
	// Go reads no flag after a word that is none: the rest, be it -kubeconfig or -baseline,
	// would be dropped in silence.
	if set.NArg() > 0 {
		return o, fmt.Errorf("%q is no flag, and those after it were not read: take it away, or check the value of the flag before it", set.Arg(0))
	}
	text := func(name string) string { return set.Lookup(name).Value.String() }
	o.Kubeconfig, o.Context, o.Namespace = text("kubeconfig"), text("context"), text("namespace")
	o.TargetFile = text("target")
	o.ClusterName, o.Profile, o.Artifacts = text("cluster-name"), text("profile"), text("artifacts")
	o.CustodyEndpoint, o.Budgets, o.Baseline = text("custody-endpoint"), text("budgets"), text("baseline")
	o.CustodyAdmin, o.KindCluster = text("custody-admin"), text("kind-cluster")
	o.Tenants = Tenants{Kubeconfig: text("tenant-kubeconfig"), Terraform: text("terraform"), Mirror: text("terraform-mirror")}
	o.Accepted, o.Profiles = text("accepted"), text("profiles")
	o.ProberImage, o.Proofs, o.Registry = text("prober-image"), text("proofs"), text("registry")
	o.Evidence, o.Key = text("evidence"), text("key")
	o.List, o.ReplaceVolume = text("list") == "true", text("replace-volume") == "true"
	// A test program may have had flags of these names for its own purposes before they were added here.
	ours := func(name string) string {
		if f := set.Lookup(name); f.Usage == runFlags().Lookup(name).Usage {
			return f.Value.String()
		}
		return ""
	}
	o.TokenFile, o.WriteAccepted = ours("token-file"), ours("write-accepted")
	o.Unseal, o.ViaIngress, o.Yes = ours("unseal") == "true", ours("via-ingress") == "true", ours("yes") == "true"
	o.DryRun = text("dry-run") == "true"
	set.Visit(func(f *flag.Flag) { o.listProfile = o.listProfile || o.List && f.Name == "profile" })
	for glob := range strings.SplitSeq(text("run-checks"), ",") {
		if glob = strings.TrimSpace(glob); glob != "" {
			o.RunChecks = append(o.RunChecks, glob)
		}
	}
	o.MetricsFile, o.Pushgateway, o.Webhook = text("metrics-file"), text("pushgateway"), text("webhook")
	err := kube.CheckRegistry(o.Registry)
	if err != nil {
		return o, fmt.Errorf("-registry: %w", err)
	}
	if err := o.places().Check(); err != nil {
		return o, err
	}
	if o.Seed, err = strconv.ParseInt(text("seed"), 10, 64); err != nil || o.Seed < 0 {
		return o, fmt.Errorf("-seed %s is no whole number from 0 on", text("seed"))
	}
	if o.Keep, err = strconv.Atoi(text("keep")); err != nil || o.Keep < 0 {
		return o, fmt.Errorf("-keep %s is no whole number of runs from 0 on", text("keep"))
	}
	if o.Trials, err = strconv.Atoi(text("trials")); err != nil || o.Trials < 0 {
		return o, fmt.Errorf("-trials %s is no whole number from 0 on", text("trials"))
	}
	if o.Load, err = strconv.Atoi(text("load")); err != nil || o.Load < 0 {
		return o, fmt.Errorf("-load %s is no whole number of operations a second from 0 on", text("load"))
	}
	if o.Walk, err = time.ParseDuration(text("walk")); err != nil || o.Walk < time.Minute {
		return o, fmt.Errorf("-walk %s is no time such as 10m, of a minute at least", text("walk"))
	}
	if o.Walk > longestWalk {
		return o, fmt.Errorf("-walk %s does not fit into a run, which ends after %s: give %s at most", text("walk"), longestRun, longestWalk)
	}
	return o, nil
}

// commonFlags are flags that other libraries for Kubernetes have as well, with the same meaning.
var commonFlags = []string{"kubeconfig", "context", "namespace"}

// asked reports whether a run, or the list of checks, was asked for: whether a flag of a run was
// given. A flag that the program has by the same name, such as a -seed of its own tests, asks for
// none.
func asked(set *flag.FlagSet) bool {
	ours, given := runFlags(), false
	set.Visit(func(f *flag.Flag) {
		same := ours.Lookup(f.Name)
		given = given || same != nil && (same.Usage == f.Usage || slices.Contains(commonFlags, f.Name))
	})
	return given
}

// places are who is told the outcome.
func (o Options) places() announce.Places {
	return announce.Places{MetricsFile: o.MetricsFile, Pushgateway: o.Pushgateway, Webhook: o.Webhook}
}

// proberImage is the image of the load and of every other pod that checks start.
func (o Options) proberImage() string {
	return cmp.Or(o.ProberImage, kube.InRegistry(o.Registry, probe.DefaultImage))
}

// checkFiles verifies the files of the flags that are only used later in a run.
func (o Options) checkFiles() error {
	if o.TokenFile != "" {
		if _, err := target.CheckTokenFile(o.TokenFile); err != nil {
			return err
		}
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
		err = errors.New("-unseal requires the unseal keys: set sharesFile in the file given with -target")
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
