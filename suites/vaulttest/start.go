package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/go-logr/logr"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/cli/console"
	"github.com/vaultproof/vaultproof/suites/internal/cli/lifecycle"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
	"github.com/vaultproof/vaultproof/suites/internal/run"
	"github.com/vaultproof/vaultproof/suites/internal/run/switches"
)

// The time that `go test -timeout` must leave. Creating the kind cluster can include building its images.
const timeToCreate, timeToDeploy, timeToReuse = 15 * time.Minute, 5 * time.Minute, 45 * time.Second

// promotionTimeout is three times the stabilization time of autopilot.
const promotionTimeout = 30 * time.Second

// T is the part of testing.TB that this package uses. The result of GinkgoT implements it too.
type T interface {
	Helper()
	Cleanup(func())
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Vault is a running Vault. Its methods stop the test if they fail. In parallel tests, those that inject a fault or
// change the cluster wait for each other.
type Vault struct {
	// ServiceAddress is the URL for pods in Vault's cluster. Its Service follows the active pod.
	ServiceAddress string
	// PodLabels are the labels that the hardened stack's NetworkPolicy requires of those pods.
	PodLabels map[string]string
	// CA is the PEM bundle that verifies Vault's certificate, and ServerName a name in that certificate.
	CA         []byte
	ServerName string
	// Image is the image of the Vault server, which also runs Vault Agent.
	Image string
	// Target has the cluster's client and configuration, and the pod states for package vaultmatch.
	Target *target.Target

	opts    Options
	scope   *scope
	usage   *usage
	env     *environment.Environment
	kind    *lifecycle.Kind     // nil on the user's cluster
	run     conformance.Options // selects this Vault
	clients run.Clients
	faults  *measure.Vault
}

// Start deploys or finds the Vault that opts selects, and deletes what it created when t ends or is interrupted. It
// waits while another test or a run uses the cluster. If t, a parent of t, [Main] or [Setup] has started that Vault,
// Start returns it. It prints its setup log if slog's default logger has the debug level.
//
// The flags --vault-version, --seal, --manifests and --keep-cluster of the test binary set those options if opts does
// not.
func Start(t T, opts Options) *Vault {
	t.Helper()
	if outer := findSession(t, &opts); outer != nil && opts.validate() == nil {
		return outer.join(t, opts)
	}
	v, err := start(context.Background(), opts)
	if err != nil {
		t.Fatalf("starting Vault: %v", err)
	}
	t.Cleanup(openSession(nameOf(t), opts, func() (*Vault, error) { return v, nil }))
	t.Cleanup(func() {
		if err := v.scope.close(); err != nil {
			t.Errorf("cleaning up after Vault: %v", err)
		}
	})
	return v
}

func start(ctx context.Context, opts Options) (*Vault, error) {
	opts = opts.withFlags()
	if err := opts.validate(); err != nil {
		return nil, err
	}
	run.DisableTestCache()
	// Without a logger, controller-runtime prints a stack trace. It ignores this call if the test has set one.
	ctrllog.SetLogger(logr.FromSlogHandler(slog.Default().Handler()))
	v := &Vault{opts: opts, scope: newScope(ctx), usage: newUsage(), run: conformance.DefaultOptions()}
	if err := v.scope.do(v.setUp); err != nil {
		return nil, errors.Join(err, v.scope.close())
	}
	return v, nil
}

func (v *Vault) setUp(ctx context.Context) (err error) {
	o := v.opts
	v.run.Accepted, v.run.Prometheus, v.run.StopIf = o.Accepted, o.Prometheus, o.StopIf
	v.run.PrometheusTokenFile = o.PrometheusTokenFile
	v.run.Artifacts, err = filepath.Abs(cmp.Or(o.Artifacts, v.run.Artifacts))
	if err != nil {
		return err
	}
	out := console.New(os.Stderr, filepath.Join(v.run.Artifacts, environment.LogFile), slog.Default().Enabled(ctx, slog.LevelDebug))
	if log := slog.Default(); log.Enabled(ctx, slog.LevelInfo) && !log.Enabled(ctx, slog.LevelDebug) {
		defer slog.SetLogLoggerLevel(slog.SetLogLoggerLevel(slog.LevelWarn)) // only the standard handler observes it
	}
	v.scope.later(func(context.Context) error { out.Close(); return nil })
	stackOnKind := o.Namespace
	if o.selection().IsUserCluster() || o.Manifests != "" {
		stackOnKind = ""
	}
	v.env, err = environment.New(environment.Options{
		Images: images.Auto, VaultVersion: o.VaultVersion, Seal: o.Seal, Registry: o.Registry, Artifacts: v.run.Artifacts,
		Kubeconfig: o.Kubeconfig, Context: o.Context, Namespace: stackOnKind, LeaveMachine: !o.SetUpMachine,
		Log: out.Logger(), Progress: out.Progress(), Notices: out.Notices(), Phases: out,
		Startup: lint.Startup{}, Gates: run.LintGates{},
	})
	if err != nil {
		return err
	}
	if o.Patches != "" {
		if err := v.env.UsePatches(ctx, o.Patches); err != nil {
			return fmt.Errorf("Options.Patches: %w", err)
		}
	}
	patches, _ := o.Settings.patches() // validate has reported the error
	if err := v.env.AddPatches(ctx, patches); err != nil {
		return err
	}
	if o.selection().IsUserCluster() {
		err = v.onUserCluster(ctx)
	} else {
		err = v.onKind(ctx, out)
	}
	if err != nil {
		return err
	}
	if err := v.discover(ctx); err != nil || o.Stack == "" {
		return err
	}
	return v.awaitVoters(ctx)
}

// awaitVoters waits until autopilot has promoted the pods of a new stack. A fault before then would lose the quorum.
func (v *Vault) awaitVoters(ctx context.Context) error {
	for limit := time.Now().Add(promotionTimeout); time.Now().Before(limit); {
		if servers, _ := v.Target.RaftServers(ctx); len(target.Voters(servers)) == stack.Pods {
			break
		}
		if err := timeline.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
	return nil // the token may lack the permission, and the checks report a pod that is never promoted
}

func (v *Vault) onKind(ctx context.Context, out *console.Console) (err error) {
	v.kind = &lifecycle.Kind{Env: v.env, Cluster: cluster.DefaultName, Engine: images.HashiCorp, Console: out}
	v.kind.Sandbox, err = v.opts.newSandbox(ctx)
	if err != nil {
		return err
	}
	if v.opts.Fill != "" {
		v.kind.Fill, err = lifecycle.PlanFill(ctx, v.opts.Fill, v.kind.Sandbox != nil)
		if err != nil {
			return fmt.Errorf("Options.Fill: %w", err)
		}
	}
	if err := cluster.CheckDocker(ctx); err != nil && !v.opts.SetUpMachine {
		return err
	}
	needed, needs := timeToReuse, lifecycle.Needs{}
	if _, err := v.env.Kubeconfig(); err != nil {
		needed, needs.WithoutChaosMesh = timeToCreate, true // until the first fault
	}
	disposable, err := v.reserve(ctx, needed)
	if err != nil {
		return err
	}
	if disposable && !v.opts.Keep {
		v.scope.later(v.env.Down)
	} else if !v.opts.Keep {
		v.scope.later(func(ctx context.Context) error { return owned.Warn(v.env.RemoveOwnStack(ctx)) })
	}
	if s := v.kind.Sandbox; s != nil {
		v.scope.later(s.Remove)
	}
	v.run.Namespace, v.run.ClusterName = v.env.Namespace(), v.kind.Cluster
	v.run.Yes = true // this Vault has no real clients
	v.run, _, err = v.kind.Prepare(ctx, v.run, needs)
	return err
}

// newSandbox returns nil without manifests.
func (o Options) newSandbox(ctx context.Context) (*sandbox.Sandbox, error) {
	if o.Manifests == "" {
		return nil, nil
	}
	set, err := manifest.Read(nil, o.Manifests)
	if err != nil {
		return nil, fmt.Errorf("reading Options.Manifests: %w", err)
	}
	return sandbox.New(ctx, set, sandbox.Options{
		Namespace: o.Namespace, VaultVersion: o.VaultVersion, Images: images.Auto, Registry: o.Registry, Unseal: o.Unseal,
	})
}

func (v *Vault) onUserCluster(ctx context.Context) error {
	o := v.opts
	v.run.Kubeconfig, v.run.Context = o.Kubeconfig, o.Context
	v.run.Yes, v.run.RestartOnlyPod = o.Yes, o.RestartOnlyPod
	if o.Stack == "" {
		v.run.Namespace, v.run.TargetFile, v.run.Registry = o.Namespace, o.TargetFile, o.Registry
		v.run.TokenFile, v.run.TokenFromEnv, v.run.KeysFile = o.TokenFile, o.TokenFromEnv, o.KeysFile
		_, err := v.reserve(ctx, timeToReuse)
		return err
	}
	if _, err := v.reserve(ctx, timeToDeploy); err != nil {
		return err
	}
	s, err := v.env.ClaimStack(ctx, o.Stack, o.Namespace)
	if err != nil {
		return err
	}
	if !o.Keep {
		v.scope.later(func(ctx context.Context) error { return owned.Warn(v.env.RemoveStack(ctx, s)) })
	}
	v.run.Namespace, v.run.Registry = s.Remove.Namespace, s.Registry
	v.run.TestNamespace = s.UID
	if err := v.env.Recover(ctx); err != nil { // a node that a killed test cordoned would block the deployment
		return err
	}
	return v.env.DeployStack(ctx, s)
}

// reserve locks the cluster until the cleanup has ended.
func (v *Vault) reserve(ctx context.Context, needed time.Duration) (disposable bool, err error) {
	if err := requireTime(ctx, needed, "the setup"); err != nil {
		return false, err
	}
	unlock, disposable, err := v.env.Reserve(ctx)
	if err == nil {
		v.scope.later(func(context.Context) error { unlock(); return nil })
	}
	return disposable, err
}

func (v *Vault) discover(ctx context.Context) error {
	config, err := target.ClusterSelection{Kubeconfig: v.run.Kubeconfig, Context: v.run.Context}.Config()
	if err != nil {
		return err
	}
	v.clients, err = switches.Connect(ctx, v.run)
	if err != nil {
		return err
	}
	opts := v.faultOptions()
	if v.opts.Manifests != "" {
		v.run.Unseal = v.kind.Sandbox.NeedsUnsealing()
		v.faults, err = measure.InSandbox(ctx, v.kind.Sandbox, opts)
	} else {
		opts.Image = v.proberImage()
		v.faults, err = measure.Find(ctx, config, opts)
	}
	if err != nil {
		return err
	}
	v.Target = v.faults.Target
	pod, err := v.Target.Template(ctx)
	v.ServiceAddress = v.Target.ServiceAddress()
	v.PodLabels = map[string]string{clientLabel: "vault"}
	v.CA, v.ServerName = v.Target.CA, v.Target.ServerName
	v.Image = v.Target.ImageIn(pod.Spec)
	return err
}

// faultOptions returns the options for the faults of any Vault, in a sandbox or not.
func (v *Vault) faultOptions() measure.Options {
	return measure.Options{
		Namespace: v.run.Namespace, File: v.run.TargetFile, ContextName: v.opts.contextName(),
		TokenFile: v.run.TokenFile, TokenFromEnv: v.run.TokenFromEnv, KeysFile: v.run.KeysFile,
		Disposable: v.kind != nil || v.run.TestNamespace != "", Yes: v.run.Yes, RestartOnlyPod: v.run.RestartOnlyPod,
		Artifacts: v.run.Artifacts, Power: v.clients.Power, KeyStore: v.clients.CustodySwitch,
		Accepted: v.run.Accepted, Prometheus: v.run.Prometheus, PrometheusTokenFile: v.run.PrometheusTokenFile, StopIf: v.run.StopIf,
	}
}

// proberImage is empty if the cluster has no such image, so that the prober is streamed into Vault's.
func (v *Vault) proberImage() string {
	if v.kind == nil && v.run.Registry == "" {
		return ""
	}
	return kube.InRegistry(v.run.Registry, images.ProberRef)
}

// must runs one operation of the handle, and stops the test if it fails.
func (v *Vault) must(t T, what string, operation func(context.Context) error) {
	t.Helper()
	v.requireStarted(t)
	if err := v.scope.do(operation); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// requireStarted stops a test whose variable was not assigned yet, as happens outside of Ginkgo's BeforeSuite.
func (v *Vault) requireStarted(t T) {
	t.Helper()
	if v == nil || v.scope == nil {
		t.Fatalf("this Vault was not started: use the result of vaulttest.Start")
	}
}
