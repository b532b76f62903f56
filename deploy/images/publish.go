package images

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/vaultproof/vaultproof/pkg/base/child"
)

// Architectures are the architectures that images can be built for.
var Architectures = []string{"amd64", "arm64"}

// Published is an image that clusters pull from a registry.
type Published struct {
	Ref string
	// For briefly describes what uses the image.
	For string
	// Own is true if the image is built from the project's sources. All others have an upstream registry.
	Own bool
	// Kind is true if only `vaultproof up --images pull` uses the image, and the user's clusters do not.
	Kind bool
}

// Publishable returns the images of the stack, the suites and Chaos Mesh, and those that a kind cluster pulls.
func Publishable() []Published {
	return []Published{
		{Ref: DefaultVaultRef, For: "the stack"},
		{Ref: BootstrapRef, For: "the stack", Own: true},
		{Ref: DefaultTraefikRef, For: "the ingress"},
		{Ref: ProberRef, For: "the suites", Own: true},
		{Ref: TenantAppRef, For: "the suites, for tenants", Own: true},
		{Ref: SuitesRef, For: "nightly runs", Own: true},
		{Ref: ChaosControllerRef, For: "Chaos Mesh"},
		{Ref: ChaosDaemonRef, For: "Chaos Mesh"},
		{Ref: PauseRef, For: "Chaos Mesh"},
		{Ref: "docker.io/" + defaultNode, For: "the kind cluster", Kind: true},
		{Ref: KindVaultRef, For: "the stack of the kind cluster", Kind: true},
		{Ref: TraefikRef, For: "the ingress of the kind cluster", Kind: true},
		{Ref: PostgresRef, For: "tenants of the kind cluster", Kind: true},
	}
}

// Substitutes are the older images, with conda-forge's programs, that mode Build publishes in place of the defaults.
var Substitutes = map[string]string{DefaultVaultRef: PortableVaultRef, DefaultTraefikRef: TraefikRef}

// Variant is an image for one architecture, or the reason why there is none.
type Variant struct {
	Arch  string
	Image v1.Image
	Err   error
}

// Publish builds images for the given architectures and passes them to use, keyed by reference. use gets no entry for
// an image with an upstream registry, which must be copied from there. Only mode Build builds substitutes for those,
// because they lack security fixes; see Substitutes.
func (b *Builder) Publish(ctx context.Context, mode Mode, refs, archs []string, use func(made map[string][]Variant) error) error {
	r, err := b.start(ctx)
	if err != nil {
		return err
	}
	defer r.unlock()
	substitute := mode == Build
	specs := publishableSpecs(r.root)
	refs = slices.Clone(refs)
	for i, ref := range refs {
		if substitute && Substitutes[ref] != "" {
			refs[i] = Substitutes[ref]
		}
	}
	made, chosen := map[string][]Variant{}, map[string][]spec{}
	var wanted []*component
	shared := map[string]*component{} // by name, so that shared layers are built once
	for _, p := range append(Publishable(), Published{Ref: PortableVaultRef}) {
		if !slices.Contains(refs, p.Ref) || !p.Own && !substitute {
			continue
		}
		original, can := specs[p.Ref]
		for _, arch := range archs {
			s, err := original.forArch(r, arch, shared)
			if !can {
				err = errors.New("it is copied from its registry, and never built")
			}
			if err == nil && p.Ref != SuitesRef {
				wanted = append(wanted, s.layers...)
			}
			made[p.Ref], chosen[p.Ref] = append(made[p.Ref], Variant{Arch: arch, Err: err}), append(chosen[p.Ref], s)
		}
	}
	if err := r.supply(ctx, "images for a registry", wanted...); err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "vaultproof-images-")
	if err != nil {
		return fmt.Errorf("creating a build directory: %w", err)
	}
	defer os.RemoveAll(work)
	for ref, variants := range made {
		for i := range variants {
			if variants[i].Err != nil {
				continue
			}
			image, err := r.finish(ctx, chosen[ref][i], work)
			if err != nil {
				return simplifyError(err)
			}
			variants[i].Image = image.img
		}
	}
	return use(made)
}

// finish assembles an image from its cached layers. The layers of the suites are never cached, so it builds them first.
func (r *run) finish(ctx context.Context, s spec, work string) (image Image, err error) {
	if s.ref != SuitesRef {
		return s.image()
	}
	dir := filepath.Join(work, s.arch)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return Image{}, fmt.Errorf("creating a build directory: %w", err)
	}
	err = r.progress.step(ctx, 1, 1, "suites for "+s.arch, compiling, func(ctx context.Context) error {
		image, err = s.makeIn(ctx, dir)
		return err
	})
	return image, err
}

// publishableSpecs are the recipes of the images that can be built, by reference.
func publishableSpecs(root string) map[string]spec {
	c := newCatalogue(root)
	specs := map[string]spec{SuitesRef: suitesImage(root), PortableVaultRef: c.condaImage(PortableVault)}
	for _, s := range slices.Concat(c.core(), c.workload(), c.chaosMesh(), c.own(), c.tenants(root)) {
		specs[s.ref] = s
	}
	delete(specs, PostgresRef) // built only for local tenant clusters
	return specs
}

// forArch returns the spec of an image for an architecture, or the reason why it cannot be built.
func (s spec) forArch(r *run, arch string, shared map[string]*component) (spec, error) {
	s.arch = arch
	layers := make([]*component, len(s.layers))
	for i, c := range s.layers {
		switch {
		case c.published != nil:
			c = c.published(arch)
		case arch != runtime.GOARCH:
			return s, fmt.Errorf("%s can only be built on a machine of that architecture", c)
		}
		if !child.HostIsLinux() && slices.ContainsFunc(closure(c), (*component).requiresLinux) {
			return s, fmt.Errorf("building %s requires Linux: copy the image from a registry with --images pull, or push it from a Linux machine", c)
		}
		if other := shared[c.name]; other != nil {
			c = other
		}
		shared[c.name] = c
		if err := c.resolve(r.store, r.root, r.toolchain); err != nil {
			return s, err
		}
		if c.missing != nil {
			return s, c.missing
		}
		layers[i] = c
	}
	s.layers = layers
	return s, nil
}

// requiresLinux reports whether building the component takes more than the Go compiler, which
// cross-compiles.
func (c *component) requiresLinux() bool {
	return c.root || slices.ContainsFunc(c.tools, func(t tool) bool { return t != toolGo })
}
