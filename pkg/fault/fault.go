// Package fault injects one fault at a time, proves that it took effect, and
// undoes it. This example force-deletes a pod:
//
//	journal, err := fault.OpenJournal("journal.ndjson", "my-run")
//	if err != nil {
//		return err
//	}
//	defer journal.Close()
//	env, err := fault.NewEnv(config, "vault", "vault", "my-run", journal)
//	if err != nil {
//		return err
//	}
//	injected, err := (&fault.PodDelete{Env: env, Pod: "vault-0", Force: true}).Inject(ctx)
//	if err != nil {
//		return err
//	}
//	_, err = injected.Witness(ctx)
//	return errors.Join(err, injected.Recover(ctx))
//
// Each fault is a type whose Inject method returns an Injected. Its Witness is
// proof from a source other than the injecting tool, such as the container status
// in Kubernetes or packet counters in the pod's network namespace. A fault without
// a witness proves nothing about Vault. Every change is recorded in the Journal
// before it is made, so that it can be undone even if the run dies.
package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Labels on every object that a fault creates.
const (
	managedBy      = "app.kubernetes.io/managed-by"
	managedByValue = "vaultproof"
	runLabel       = "vaultproof.dev/run"
)

// pollEvery is the polling interval: short enough to time a witness, and long enough not to load the API server.
const pollEvery = 200 * time.Millisecond

// ErrNoWitness means that there is no proof that the fault took effect.
var ErrNoWitness = errors.New("no witness that the fault took effect")

// ErrUnavailable means that the fault cannot be injected into this target. Nothing was changed.
var ErrUnavailable = errors.New("this fault cannot be injected here")

// errStripped means that Chaos Mesh did not undo a fault, so the affected pods were replaced and the
// finalizers of the fault's object were removed.
var errStripped = errors.New("finalizers were removed by force")

// Fault is a failure that can be injected.
type Fault interface {
	// Kind returns the type of fault as shown in the report, such as pod-delete or process-kill.
	Kind() string
	// Target returns what the fault affects, such as a pod or a zone.
	Target() string
	// Inject injects the fault. If it can determine in advance that the fault would not work, it changes
	// nothing and returns ErrUnavailable.
	Inject(ctx context.Context) (Injected, error)
}

// Terminator is implemented by a Fault that declares which pods it terminates. Where Vault's data would not survive a
// restart, packages trial and vaulttest refuse a fault without this declaration. A fault that only wraps others
// implements Unwrap() Fault or Unwrap() []Fault instead.
type Terminator interface {
	// Terminates reports whether the fault can terminate a Vault pod or its Vault container.
	Terminates(pod corev1.Pod) bool
}

// Injected is a fault whose injection has been requested.
type Injected interface {
	// Witness waits for proof that the fault took effect. If the context ends first, it returns ErrNoWitness
	// with what it observed instead.
	Witness(ctx context.Context) (Witness, error)
	// Recover undoes the fault and waits until it is undone.
	Recover(ctx context.Context) error
}

// SlowWitness is implemented by an Injected whose witness can take long to appear, for reasons that depend on
// the target.
type SlowWitness interface {
	// Patience returns the minimum time to wait for the witness.
	Patience() time.Duration
}

// Witness is the proof that a fault took effect: what was observed, and when.
type Witness struct {
	Evidence string
	At       time.Time
}

// witnessTimeout is the default time to wait for a witness. Chaos Mesh needs about a second.
const witnessTimeout = 45 * time.Second

// AwaitWitness waits for proof that a fault took effect. A SlowWitness fault can extend the default timeout.
func AwaitWitness(ctx context.Context, injected Injected) (Witness, error) {
	timeout := witnessTimeout
	if p, ok := injected.(SlowWitness); ok {
		timeout = max(timeout, p.Patience())
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return injected.Witness(ctx)
}

// Undo returns a function that undoes a fault once. If that fails, the next call retries.
func Undo(injected Injected) func(context.Context) error {
	var mu sync.Mutex
	undone := false
	return func(ctx context.Context) error {
		mu.Lock()
		defer mu.Unlock()
		if undone {
			return nil
		}
		err := injected.Recover(ctx)
		undone = err == nil
		return err
	}
}

// Env holds the clients and settings that faults need for one run in one cluster.
type Env struct {
	Config    *rest.Config
	Client    kubernetes.Interface
	Chaos     ctrl.Client
	Namespace string
	Container string
	RunID     string
	Journal   *Journal
	// Target, if set, provides the namespace, image and placement of the pods that undo faults after a killed run.
	Target *target.Target
	// DataElsewhere is true if Vault stores its data outside its pods. A pod without a PVC may then be
	// replaced when a fault cannot be undone in any other way.
	DataElsewhere bool
	// NoStorageLock is true if two Vault processes could write to the storage at the same time. Faults then stop Vault
	// before its replacement can start. Packages conformance and vaulttest set it from target.Traits.HasStorageLock.
	NoStorageLock bool
	// WithoutChaosMesh makes faults behave as if Chaos Mesh were not installed.
	WithoutChaosMesh bool
	// Upgrading lets faults restart a pod although that applies a pending change, such as another Vault image. Set it
	// only in a program whose job is to upgrade Vault. See [Env.Decide].
	Upgrading bool
	// RestartOnlyPod is the consent to restart a Vault that has one pod. Upgrading implies it.
	RestartOnlyPod bool
	// Autoscaled means that the caller relies on a new node for a pod that fits on no existing one.
	Autoscaled bool
	// Gates, if set, is the part of [Env.Decide] that evaluates the restart preconditions. Packages conformance and vaulttest
	// set it.
	Gates func(context.Context, GateScope) error
	// OnRestart, if set, is called before a fault deletes the selected pods or may stop their Vault. The stop conditions
	// of a run use it to recognize the run's own restarts.
	OnRestart func(selects func(corev1.Pod) bool, deletes bool)

	decisions *decisions
	// unsealer is set if the run unseals the pods that it restarts.
	unsealer *Unsealer
	// commands runs commands in containers. Nil means exec through the API server.
	commands func(context.Context, kube.Command) (string, error)
}

// NewEnv returns an Env for the Vault container in namespace.
func NewEnv(config *rest.Config, namespace, container, runID string, journal *Journal) (*Env, error) {
	client, err := kubernetes.NewForConfig(kube.Fast(config))
	if err != nil {
		return nil, fmt.Errorf("creating a Kubernetes client for faults: %w", err)
	}
	chaos, err := chaosClient(config)
	if err != nil {
		return nil, err
	}
	return &Env{
		Config: config, Client: client, Chaos: chaos,
		Namespace: namespace, Container: container, RunID: runID, Journal: journal, decisions: &decisions{},
	}, nil
}

func chaosClient(config *rest.Config) (ctrl.Client, error) {
	scheme := runtime.NewScheme()
	if err := errors.Join(v1alpha1.AddToScheme(scheme), corev1.AddToScheme(scheme)); err != nil {
		return nil, fmt.Errorf("registering the Chaos Mesh and pod types: %w", err)
	}
	// Without a logger, controller-runtime prints a stack trace if the program has not set a global one.
	client, err := ctrl.New(config, ctrl.Options{Scheme: scheme, Log: logr.FromSlogHandler(slog.Default().Handler())})
	if err != nil {
		return nil, fmt.Errorf("creating a Chaos Mesh client: %w", err)
	}
	return client, nil
}

func (e *Env) labels() map[string]string { return runMarks(e.RunID).Labels }

// readPod reads a pod in Vault's namespace. purpose completes the error, as in "before deleting it".
func (e *Env) readPod(ctx context.Context, name, purpose string) (*corev1.Pod, error) {
	pod, err := e.Client.CoreV1().Pods(e.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("reading pod %s/%s %s: %w", e.Namespace, name, purpose, err)
	}
	return pod, nil
}

// observer looks for a witness once.
type observer = func(context.Context) (evidence string, found bool, err error)

// witnessPoll describes the wait for a witness.
type witnessPoll struct {
	// where precedes each observation, such as "in pod vault-0 ".
	where string
	// unseen is the observation until the first one is made. The default blames the API server.
	unseen string
	// every is the polling interval. The default is pollEvery.
	every time.Duration
	// diagnostics, if set, returns a suffix for ErrNoWitness.
	diagnostics func(context.Context) string
}

// await calls observe until it finds the witness or ctx ends. It retries errors, because a fault can disrupt the source
// of its own witness. An empty observation keeps the previous one.
func (p witnessPoll) await(ctx context.Context, observe observer) (Witness, error) {
	seen := cmp.Or(p.unseen, "the API server did not respond in time")
	err := wait.PollUntilContextCancel(ctx, cmp.Or(p.every, pollEvery), true, func(ctx context.Context) (bool, error) {
		evidence, found, err := observe(ctx)
		if err == nil {
			seen = cmp.Or(evidence, seen)
		} else if ctx.Err() == nil {
			seen = err.Error()
		}
		return found && err == nil, nil
	})
	if err == nil {
		return Witness{Evidence: p.where + seen, At: time.Now()}, nil
	}
	if p.diagnostics != nil {
		seen += p.diagnostics(ctx)
	}
	return Witness{}, fmt.Errorf("%w: %s%s", ErrNoWitness, p.where, seen)
}
