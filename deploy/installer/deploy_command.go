package installer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// DeployOptions configures Deploy.
type DeployOptions struct {
	// Settings is the path of a settings file; it may be empty.
	Settings string
	// Flags has the values of the flags that were set, by name. They override the file; see AddFlags.
	Flags map[string]string
	// DryRun stops after the prerequisites and the changes are printed.
	DryRun bool
	// ForRestore does not wait until Vault is initialized; see stack.Options.
	ForRestore bool
	// SourceStopped ends the isolation of a copy; see stack.Options.
	SourceStopped bool
	// Objects, if set, receives Vault's objects as YAML, without Secrets, once the prerequisites are met.
	Objects io.Writer
	// Out receives the missing prerequisites, the changes and the next steps.
	Out io.Writer

	// ForTest means that a Go test has created Vault's namespace, and will remove the stack.
	ForTest bool
	// Patches apply after those of the settings file.
	Patches []stack.Patch

	// restore, if set, fills the empty stack.
	restore func(context.Context, *Deployment, *rest.Config, kubernetes.Interface) error
}

// Deploy checks the prerequisites of the user's cluster, prints what will change, and deploys the hardened stack.
func (i Installer) Deploy(ctx context.Context, o DeployOptions) error {
	settings, err := Load(o.Settings, o.Flags)
	if err != nil {
		return Invalid(err)
	}
	return i.deploy(ctx, settings, o)
}

func (i Installer) deploy(ctx context.Context, settings Settings, o DeployOptions) error {
	config, err := i.Config()
	if err != nil {
		return err
	}
	if err := settings.CheckFiles(); err != nil {
		return err
	}
	if !o.ForTest {
		if err := settings.CheckRequired(o.ForRestore); err != nil {
			return Invalid(err)
		}
	}
	if _, err := kube.ServerVersion(ctx, config); err != nil {
		return classified{err, ErrCluster}
	}
	client, err := kubernetes.NewForConfig(kube.Fast(config))
	if err != nil {
		return fmt.Errorf("creating a Kubernetes client: %w", err)
	}
	d, err := settings.For(ctx, client)
	if err != nil {
		return err
	}
	if err := d.RequireRegistry(ctx, client); err != nil {
		return Invalid(err)
	}
	d.Stack.Gates, d.Stack.ForRestore, d.Stack.Disposable = i.Gates, o.ForRestore, o.ForTest
	d.Stack.SourceStopped, d.Stack.Cluster = o.SourceStopped, i.Cluster
	d.Stack.Patches = append(d.Stack.Patches, o.Patches...)
	if err := i.checkPatchesIn(ctx, client, d.Stack); err != nil {
		return err
	}
	if err := o.preflight(ctx, d, config, client); err != nil {
		return err
	}
	if err := o.printObjects(ctx, d, config); err != nil {
		return err
	}
	if o.DryRun {
		_, err = fmt.Fprintln(o.Out, "Nothing was changed.")
		return err
	}
	if !o.ForTest { // the stack that a test left is the user's from now on
		if err := kube.ReleaseNamespace(ctx, client, d.Stack.Namespace); err != nil {
			return fmt.Errorf("protecting namespace %s from the cleanup of Go tests: %w", d.Stack.Namespace, err)
		}
	}
	if err := d.Apply(ctx, config); err != nil {
		return err
	}
	if o.restore != nil {
		if err := o.restore(ctx, &d, config, client); err != nil {
			return err
		}
	}
	// An empty Vault takes no snapshot. Neither does a copy, unless a migration has given it keys of its own.
	if o.restore != nil || !d.Stack.ForRestore && !d.Stack.Copy {
		err := stack.AwaitSnapshot(ctx, config, client, d.Stack)
		if err != nil {
			return err
		}
	}
	_, err = fmt.Fprintln(o.Out, d.Next(ctx, client))
	return err
}

// PrintManifests writes the stack's manifests to o.Objects without contacting a cluster; see stack.Manifests.
func (i Installer) PrintManifests(ctx context.Context, o DeployOptions) error {
	settings, err := Load(o.Settings, o.Flags)
	if err != nil {
		return Invalid(err)
	}
	d, manifests, err := settings.WithoutCluster()
	if err != nil {
		return Invalid(err)
	}
	if err := i.CheckPatches(ctx, d.Stack); err != nil {
		return err
	}
	if len(settings.With) > 0 {
		slog.Warn("the manifests omit the add-ons: install them separately", "with", strings.Join(settings.With, ","))
	}
	_, err = o.Objects.Write(manifests)
	return err
}

// preflight checks the prerequisites, prints the changes to an existing deployment, and tries new images in a test pod.
func (o DeployOptions) preflight(ctx context.Context, d Deployment, config *rest.Config, client kubernetes.Interface) error {
	if err := o.reportMissing(d.Lacks(ctx, config)); err != nil {
		return err
	}
	exists, err := d.There(ctx, client)
	if err != nil {
		return err
	}
	// The check requests a token for Vault's service account, so the namespace must exist.
	if !exists && o.ForTest {
		if err := o.reportMissing(d.CheckKeyStoreAccess(ctx, config, client)); err != nil {
			return err
		}
	}
	if exists {
		changes, err := d.Changes(ctx, config)
		if err != nil {
			return err
		}
		if err := o.printChanges(changes); err != nil || !NewImages(changes) {
			return err
		}
	}
	return o.reportMissing(d.Try(ctx, config))
}

// reportMissing prints the missing prerequisites, one per line.
func (o DeployOptions) reportMissing(missing []error, err error) error {
	for _, one := range missing {
		if _, err := fmt.Fprintln(o.Out, "-", one); err != nil {
			return err
		}
	}
	if len(missing) > 0 {
		err = errors.Join(err, errors.New("the cluster does not meet the prerequisites listed above, so nothing was deployed"))
	}
	if err != nil {
		return classified{err, ErrCluster}
	}
	return nil
}

func (o DeployOptions) printChanges(changes kube.Changes) error {
	var lines []string
	for _, change := range changes {
		if change.Action != kube.Keep {
			lines = append(lines, change.String())
		}
	}
	if len(lines) == 0 {
		lines = append(lines, fmt.Sprintf("All %d objects are up to date.", len(changes)))
	}
	_, err := fmt.Fprintln(o.Out, strings.Join(lines, "\n"))
	return err
}

func (o DeployOptions) printObjects(ctx context.Context, d Deployment, config *rest.Config) error {
	if o.Objects == nil {
		return nil
	}
	manifests, err := d.Manifests(ctx, config)
	if err == nil {
		_, err = o.Objects.Write(manifests)
	}
	return err
}

// CheckPatches returns an error if a patch does not apply, or Vault would not start with it.
func (i Installer) CheckPatches(ctx context.Context, opts stack.Options) error {
	if len(opts.Patches) == 0 {
		return nil
	}
	manifests, err := Preview(opts)
	if err == nil && i.Startup != nil {
		err = i.Startup.CheckStartup(ctx, manifests)
	}
	if err != nil {
		return Invalid(err)
	}
	return nil
}

// checkPatchesIn is CheckPatches for the version that an existing Vault keeps, because the rules depend on it.
func (i Installer) checkPatchesIn(ctx context.Context, client kubernetes.Interface, opts stack.Options) error {
	if len(opts.Patches) > 0 && opts.VaultVersion == "" {
		running, err := stack.Running(ctx, client, opts.Namespace)
		if err != nil && !apierrors.IsForbidden(err) { // the preflight lists all missing permissions
			return classified{err, ErrCluster}
		}
		if running.Version != "" {
			opts.VaultVersion, opts.Digests = running.Version, nil
		}
	}
	return i.CheckPatches(ctx, opts)
}
