package stack

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Deploy applies the stack to the cluster and waits until it is ready (see [Ready]). It is
// idempotent: it updates only what differs, reverts manual changes, and preserves data and keys.
func Deploy(ctx context.Context, config *rest.Config, opts Options) error {
	d, err := newDeployment(ctx, config, opts)
	if err != nil {
		return err
	}
	tls, err := deployCertificates(ctx, d.applier, d.client, d.opts)
	if err != nil {
		return err
	}
	objects, err := d.render(ctx, tls)
	if err != nil {
		return err
	}
	if err := WarnOfLowLimit(slog.Default(), objects); err != nil {
		return err
	}
	if err := replacePods(ctx, d.decider(config), d.applier, objects, d.opts.Timeout); err != nil {
		return err
	}
	// An operator may have sealed Vault while its pods were being replaced.
	stopped, err := checkStopped(ctx, d.client, d.opts)
	if err := errors.Join(append(stopped, err)...); err != nil {
		return err
	}
	start := time.Now()
	if err := d.applier.Apply(ctx, objects); err != nil {
		return err
	}
	slog.Info("stack applied", "namespace", d.opts.Namespace, "objects", len(objects), "took", time.Since(start).Round(time.Millisecond))
	if err := Ready(ctx, config, d.opts); err != nil {
		return err
	}
	return d.dropPreviousCA(ctx, config, tls)
}

// Changes returns the change that Deploy would make to each object, without modifying the cluster.
func Changes(ctx context.Context, config *rest.Config, opts Options) (kube.Changes, error) {
	d, err := newDeployment(ctx, config, opts)
	if err != nil {
		return nil, err
	}
	tls, requested, err := expectedCertificates(ctx, d.client, d.opts)
	if err != nil {
		return nil, err
	}
	objects, err := d.render(ctx, tls.withoutPreviousCA())
	if err != nil {
		return nil, err
	}
	return d.applier.Plan(ctx, append(requested, objects...))
}

// deployment holds the state of a Deploy or Changes call.
type deployment struct {
	opts    Options
	client  kubernetes.Interface
	applier *kube.Client
	facts   facts
}

// newDeployment runs the preflight checks and looks up the cluster-specific values.
func newDeployment(ctx context.Context, config *rest.Config, opts Options) (d *deployment, err error) {
	d = &deployment{}
	if d.opts, err = opts.withDefaults(); err != nil {
		return nil, err
	}
	if err := d.opts.CheckRequired(); err != nil {
		return nil, err
	}
	if d.applier, err = kube.New(config); err != nil {
		return nil, err
	}
	d.client = d.applier.Typed()
	d.opts, err = withExisting(ctx, d.client, d.opts)
	if err != nil {
		return nil, err
	}
	if err := preflight(ctx, d.client, d.opts); err != nil {
		return nil, err
	}
	if d.facts.apiServer, err = kube.APIServers(ctx, d.client); err != nil {
		return nil, err
	}
	if d.facts.custody, err = d.opts.Custody.resolve(net.LookupIP); err != nil {
		return nil, err
	}
	return d, nil
}

// decider returns the Env that decides whether a pod may be replaced. It contacts no pod, because Vault may be down.
func (d *deployment) decider(config *rest.Config) *fault.Env {
	env := &fault.Env{
		Client: d.client, Namespace: d.opts.Namespace, Container: target.ProductVault,
		Upgrading: true, Autoscaled: d.opts.Autoscaled,
	}
	if d.opts.Gates == nil {
		return env
	}
	env.Gates = func(ctx context.Context, scope fault.GateScope) error {
		file := target.File{Namespace: d.opts.Namespace, StatefulSet: statefulSetName}
		vault, err := target.FindInManifests(ctx, config, file, func(*target.Target) (target.Declared, error) {
			seal, _, _ := strings.Cut(string(d.opts.Seal), ":")
			return target.Declared{Storage: "raft", Seal: seal}, nil
		})
		if err != nil {
			return err
		}
		return d.opts.Gates.Of(vault)(ctx, scope)
	}
	return env
}

// render returns the objects for this cluster. An existing Vault keeps its version; see keepRunning.
func (d *deployment) render(ctx context.Context, tls certificates) (kube.Objects, error) {
	f := d.facts
	f.tls = tls
	objects, err := render(d.opts, f)
	if err != nil {
		return nil, err
	}
	return objects, keepRunning(ctx, d.client, objects, d.opts)
}

// Render returns the objects that Deploy would apply. It uses a newly generated certificate, and
// placeholder addresses for values that depend on the cluster.
func Render(opts Options) (kube.Objects, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	f := placeholders
	f.tls, err = plan{namespace: opts.Namespace, host: opts.Host, now: time.Now()}.certificates(issuer.Keypair{}, issuer.Keypair{})
	if err != nil {
		return nil, err
	}
	return render(opts, f)
}
