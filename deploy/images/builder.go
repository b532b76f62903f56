package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/child"
	"github.com/vaultproof/vaultproof/pkg/base/released"
)

// Mode selects the source of images.
type Mode string

const (
	Auto  Mode = "auto"  // pull; as root without the registries, build, but prefer conda-forge's Kubernetes
	Pull  Mode = "pull"  // from their registries
	Build Mode = "build" // from Go modules, and from packages of Debian and conda-forge
)

// ParseMode parses a mode. The empty string means Auto.
func ParseMode(s string) (Mode, error) {
	switch m := Mode(s); m {
	case "":
		return Auto, nil
	case Auto, Pull, Build:
		return m, nil
	}
	return "", fmt.Errorf("images: unknown mode %q: use auto, pull or build", s)
}

// Builder builds and pulls images. A zero field selects its default.
type Builder struct {
	// Cache is the directory finished components are kept in; by default
	// vaultproof/images in the user's cache directory.
	Cache string
	// Log receives log messages; by default slog's default logger.
	Log *slog.Logger
	// Progress receives a line for each component, and one every ten seconds while a component is being built. By
	// default, progress is not reported.
	Progress io.Writer
	// Registry is a registry, with an optional path, that mirrors the images under their official names; by default
	// the official registries. If it is set, Auto checks only this registry.
	Registry string
	// Omit leaves out images whose reference contains one of these, for a
	// cluster that does not need them all.
	Omit []string
	// Kubernetes is the minor version of the node image, such as 1.34. By default it is the first that is
	// available of RunningKubernetes, DefaultKubernetes and KubernetesVersion.
	Kubernetes string
	// RunningKubernetes is the version of an existing cluster, such as v1.34.3.
	RunningKubernetes string
}

// Set describes the images for a cluster provider.
type Set struct {
	// Images maps references to images, including those embedded in a locally built node image.
	Images map[string]Image
	// LoadArchive is the OCI archive with the images to load into every node when a cluster is created.
	LoadArchive string
	// LoadKey changes when the content of LoadArchive does.
	LoadKey string
	// ChaosArchive and ChaosKey are the same for the images of Chaos Mesh. Only Prepare sets them.
	ChaosArchive, ChaosKey string
	// Vault identifies the build of Vault that nodes have with this set.
	Vault VaultBuild
}

// Ensure builds or pulls whatever is missing or out of date, and returns the set. If nothing has changed, it takes
// well under a second and writes nothing.
func (b *Builder) Ensure(ctx context.Context, mode Mode) (Set, error) {
	return b.ensure(ctx, mode, (*run).plan)
}

// ensure executes the plan for the mode.
func (b *Builder) ensure(ctx context.Context, mode Mode, planned func(*run, Mode) (*plan, error)) (Set, error) {
	if mode == Build && !child.HostIsLinux() {
		return Set{}, errors.New("building the images of the kind cluster requires Linux: use --images pull")
	}
	if err := dockerUp(ctx); err != nil {
		return Set{}, err
	}
	r, err := b.start(ctx)
	if err != nil {
		return Set{}, err
	}
	defer r.unlock()
	r.compileKubernetes = mode == Build
	set := func(mode Mode) (made Set, err error) {
		err = r.withoutFailedConda(func() error {
			p, err := planned(r, mode)
			if err != nil {
				return err
			}
			if err := r.make(ctx, p); err != nil {
				return err
			}
			if made, err = p.set(); err != nil {
				return err
			}
			made.Vault, err = r.nodeVault(ctx, mode)
			return err
		})
		return made, err
	}
	chosen := mode
	if mode == Auto {
		chosen = r.choose(ctx)
	}
	made, err := set(chosen)
	if err != nil && mode == Auto && chosen == Pull && !r.nodeInUse && !failsEverySource(ctx, err) {
		if r.pullOnly {
			return made, fmt.Errorf("%w; on a machine without access to a registry, only root on Linux can build the images", err)
		}
		r.log.Warn("building the images, because pulling them failed", "reason", err)
		pullErr := err
		if made, err = set(Build); err != nil {
			err = fmt.Errorf("%w; the build was a fallback after pulling the images failed: %w", err, pullErr)
		}
	}
	return made, simplifyError(err)
}

// simplifyError returns errDiskFull if err was caused by a full disk, and otherwise err.
func simplifyError(err error) error {
	if err != nil && reportsFullDisk(err.Error()) {
		return errDiskFull
	}
	return err
}

// run is one call of the builder.
type run struct {
	root      string
	store     store
	toolchain []string
	omit      []string
	registry  string
	log       *slog.Logger
	progress  *progress
	unlock    func()
	// cannotCompile is why the sources or the compiler are missing, or nil.
	cannotCompile error

	kubernetes, running string   // see Builder
	compileKubernetes   bool     // even if conda-forge has it
	request             *Request // nil for everything, in one archive
	nodeInUse           bool     // a cluster is being created from the node image
	pullOnly            bool     // this user or system cannot build a node image
}

// effectiveUser is a variable so that tests do not depend on who runs them.
var effectiveUser = os.Geteuid

// start begins a call that requires the project's sources and, unless they are a release, Go.
func (b *Builder) start(ctx context.Context) (*run, error) {
	r, err := b.startWithoutSource(ctx)
	if err == nil && r.cannotCompile != nil {
		r.unlock()
		return nil, r.cannotCompile
	}
	return r, err
}

// startWithoutSource begins a call that compiles nothing.
func (b *Builder) startWithoutSource(ctx context.Context) (*run, error) {
	r := &run{omit: b.Omit, registry: b.Registry, log: b.Log, kubernetes: b.Kubernetes, running: b.RunningKubernetes}
	r.pullOnly = effectiveUser() != 0 || !child.HostIsLinux()
	r.log = cmp.Or(r.log, slog.Default())
	r.progress = &progress{w: b.Progress}
	var err error
	r.root, r.cannotCompile = findSource()
	if r.root, err = filepath.Abs(r.root); err != nil {
		return nil, fmt.Errorf("finding the project: %w", err)
	}
	cache := b.Cache
	if cache == "" {
		user, err := os.UserCacheDir()
		if err != nil {
			return nil, fmt.Errorf("cannot determine the cache directory (%w): set HOME or XDG_CACHE_HOME", err)
		}
		cache = filepath.Join(user, "vaultproof", "images")
	}
	r.store = store{dir: cache}
	r.toolchain, err = toolchain(ctx, r.root)
	if err != nil {
		r.toolchain, r.cannotCompile = ownToolchain(), cmp.Or(r.cannotCompile, err)
	}
	r.unlock, err = r.store.lock(ctx, func() { r.progress.line("images: waiting for another build to finish") })
	if err != nil {
		return nil, err
	}
	if err := r.store.sweep(); err != nil {
		r.unlock()
		return nil, err
	}
	return r, nil
}

// make builds the missing parts of the plan, and prunes the cache entries that they replace.
func (r *run) make(ctx context.Context, p *plan) error {
	began := time.Now()
	todo, err := r.stale(ctx, p)
	if err != nil {
		return err
	}
	if len(todo) > 0 {
		if err := r.prepare(todo); err != nil {
			return err
		}
	}
	if err := r.schedule(ctx, todo); err != nil {
		return err
	}
	r.store.use(p.keep)
	if err := r.store.prune(p.keep); err != nil {
		return err
	}
	if len(todo) == 0 {
		r.progress.line(fmt.Sprintf("%s: all up to date (%.1f s)", p.what, time.Since(began).Seconds()))
	}
	return nil
}

// supply builds or downloads the components that the cache lacks. what describes them in the progress output.
func (r *run) supply(ctx context.Context, what string, wanted ...*component) error {
	p := newPlan(what)
	if err := p.settle(r, wanted); err != nil {
		return err
	}
	return simplifyError(r.make(ctx, p))
}

// findSource returns the directory with the project's sources: the checkout that contains the working
// directory, else the files that were distributed with the program, else the module that it imports.
func findSource() (string, error) {
	if dir := cmp.Or(Checkout(), released.Dir(), released.Source()); dir != "" {
		return dir, nil
	}
	dir, err := released.Module()
	if err != nil {
		return "", fmt.Errorf("images are built from source, but %w", err)
	}
	return dir, nil
}

// Checkout returns the nearest directory, from the working directory up, whose go.mod is the
// project's; empty if there is none.
func Checkout() string { return released.Checkout() }
