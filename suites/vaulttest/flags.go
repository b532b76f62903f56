package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"os"
	"testing"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites"
	"github.com/vaultproof/vaultproof/suites/internal/cli/gotest"
	"github.com/vaultproof/vaultproof/suites/internal/cmdline"
	"github.com/vaultproof/vaultproof/suites/internal/run"
	"github.com/vaultproof/vaultproof/suites/internal/run/switches"
)

func init() { cmdline.RegisterLate(cmdline.Start) }

// kindFlag is nil until RegisterFlags is called.
var kindFlag *bool

// RegisterFlags adds the flag --kind for [OptionsFromFlags] and [RunSuites]. Call it in an init function. The other
// flags, such as --context, need no registration.
func RegisterFlags() {
	kindFlag = flag.Bool("kind", false, "deploy the hardened stack on a local kind cluster, or reuse the running one")
}

// OptionsFromFlags returns the options that the flags of the test binary select: --kind, or --context or --kubeconfig
// with --namespace, --target, --token-file, --token-from-env and --keys-file. It also reads --artifacts, --registry, --yes
// and the flags of [Start].
//
// It skips t if there is no flag, so that `go test ./...` needs no cluster. It fails t if there are flags, including
// those that the ginkgo command passes, but none selects a cluster.
func OptionsFromFlags(t testing.TB) Options {
	t.Helper()
	given, requested, err := readFlags()
	if err != nil {
		t.Fatal(err)
	}
	opts := optionsOf(given)
	config, _ := ginkgo.GinkgoConfiguration()
	switch {
	case config.DryRun:
	case given.DryRun || given.List:
		t.Fatal("this test has no --dry-run or --list: print its specs with --ginkgo.dry-run --ginkgo.v")
	case !requested:
		t.Skip(errNoCluster())
	case !*kindFlag && !opts.selection().IsUserCluster():
		t.Fatal(errNoCluster())
	case config.ParallelTotal > 1:
		t.Fatal("only one process can inject faults into a Vault: omit Ginkgo's -p and --procs")
	}
	return opts
}

// RunSuites is [suites.Run] with the flag --kind, which first deploys the hardened stack as [Start] does. Like
// [OptionsFromFlags], it skips t only if there is no flag.
//
//	func init() { vaulttest.RegisterFlags() }
//
//	func TestVault(t *testing.T) { vaulttest.RunSuites(t) }
//
//	go test . -v -timeout 0 -args --kind --profile quick
func RunSuites(t *testing.T) {
	t.Helper()
	opts, requested, err := readFlags()
	config, _ := ginkgo.GinkgoConfiguration()
	if err == nil && !requested {
		t.Skip(errNoCluster())
	}
	gotest.StartFailed = true
	switch {
	case err != nil:
		run.PublishFailedStart(t.Context(), opts, err)
		t.Fatal(err)
	case config.DryRun || opts.List:
		suites.Run(t)
	case *kindFlag:
		runOnKind(t, opts)
	case hasStartFlags():
		t.Fatal("--vault-version, --seal, --manifests and --keep-cluster set up the kind cluster: add --kind, or omit them")
	case optionsOf(opts).selection().IsUserCluster() || selectsClusterImplicitly():
		suites.Run(t)
	default:
		t.Fatal(errNoCluster())
	}
}

// readFlags returns the options of a run, and whether there is any flag that requests a test.
func readFlags() (opts conformance.Options, requested bool, err error) {
	if kindFlag == nil {
		return opts, false, errors.New("the flag --kind is not registered: call vaulttest.RegisterFlags in an init function")
	}
	opts, err = cmdline.TestOptions(flag.CommandLine)
	if errors.Is(err, cmdline.ErrNotAsked) {
		return opts, *kindFlag || gotest.HasGinkgoFlags() || hasStartFlags(), nil
	}
	selectsOwnVault := cmp.Or(opts.Kubeconfig, opts.Context, opts.TargetFile, opts.TokenFile, opts.KeysFile) != "" || opts.TokenFromEnv
	if err == nil && *kindFlag && selectsOwnVault {
		err = errors.New("--kind deploys its own Vault: omit it, " +
			"or omit --context, --kubeconfig, --target, --token-file, --token-from-env and --keys-file")
	}
	return opts, true, err
}

func optionsOf(opts conformance.Options) Options {
	return Options{
		Kubeconfig: opts.Kubeconfig, Context: opts.Context, Namespace: opts.Namespace, TargetFile: opts.TargetFile,
		TokenFile: opts.TokenFile, TokenFromEnv: opts.TokenFromEnv, KeysFile: opts.KeysFile, Registry: opts.Registry,
		Artifacts: opts.Artifacts, Yes: opts.Yes, RestartOnlyPod: opts.RestartOnlyPod, Accepted: opts.Accepted,
		Prometheus: opts.Prometheus, PrometheusTokenFile: opts.PrometheusTokenFile, StopIf: opts.StopIf,
	}.withFlags()
}

// withFlags returns the options with the values of the flags of [Start] for those that are not set.
func (o Options) withFlags() Options {
	given := cmdline.StartValues()
	o.VaultVersion = cmp.Or(o.VaultVersion, given.Kind.VaultVersion)
	o.Seal = cmp.Or(o.Seal, stack.Seal(given.Kind.Seal))
	o.Manifests = cmp.Or(o.Manifests, given.Manifests.Path)
	o.Keep = o.Keep || given.Kind.Keep
	return o
}

func hasStartFlags() bool { return Options{}.withFlags() != Options{} }

// selectsClusterImplicitly reports whether suites.Run would use $KUBECONFIG or the service account of its pod. That
// requires one of vaultproof's flags, so that a Ginkgo filter alone never injects a fault there.
func selectsClusterImplicitly() bool {
	_, err := cmdline.TestOptions(flag.CommandLine)
	return err == nil && cmp.Or(os.Getenv("KUBECONFIG"), os.Getenv("KUBERNETES_SERVICE_HOST")) != ""
}

func errNoCluster() error {
	return errors.New("no cluster is selected, so nothing was tested.\n" + gotest.OnKind(".", gotest.Filters()))
}

// runOnKind validates the selection before it creates anything, and sets up only what the selected checks need.
func runOnKind(t *testing.T, opts conformance.Options) {
	t.Helper()
	if opts.DryRun {
		t.Fatal("--dry-run needs a running Vault: use `vaultproof certify --dry-run`, or --ginkgo.dry-run --ginkgo.v")
	}
	opts.Profile = cmp.Or(opts.Profile, run.DefaultProfile)
	selected, err := run.SelectedByFilters(opts)
	if err != nil {
		t.Fatal(err)
	}
	if len(selected) == 0 {
		t.Fatalf("Ginkgo's filters match no check of profile %s: list the checks with --ginkgo.dry-run --ginkgo.v",
			opts.Profile)
	}
	config, _ := ginkgo.GinkgoConfiguration()
	if config.ParallelProcess > 1 { // the specs are serial, so this process of ginkgo -p only reports back
		gotest.StartFailed = false
		run.Test(t, opts, run.Clients{})
		return
	}
	v := Start(t, optionsOf(opts))
	opts.Namespace, opts.Artifacts, opts.Yes = v.run.Namespace, v.run.Artifacts, v.run.Yes
	opts.ClusterName = cmp.Or(opts.ClusterName, v.run.ClusterName)
	opts.KindCluster = cmp.Or(opts.KindCluster, v.kind.Cluster)
	opts.Unseal = opts.Unseal || v.run.Unseal
	opts.Registry = "" // the nodes have the images under their official names
	filtered := opts
	filtered.RunChecks = selected
	v.disrupt(t, "starting the suites", func(ctx context.Context) error {
		prepared, onKind, err := v.prepareRun(ctx, opts, filtered)
		if err != nil {
			return err
		}
		clients, err := switches.Connect(ctx, prepared)
		if err != nil {
			return err
		}
		clients.Sleeper = onKind.Sleeper
		gotest.StartFailed = false
		run.Test(t, prepared, clients) // within the operation, so that an interrupt deletes the cluster only after the report
		return nil
	})
}
