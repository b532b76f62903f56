package images

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const (
	// DefaultVault is the version of a new stack in a user's cluster: the newest with all known security fixes. The
	// manifests in deploy/ name it too; this updates them:
	//
	//	go test ./deploy/images -run ManifestsHaveVaultVersion -args -update-manifests
	DefaultVault = "2.2.2"
	// DefaultVaultRef is the image of DefaultVault.
	DefaultVaultRef = "docker.io/hashicorp/vault:" + DefaultVault
	// KindVault is the version of a new stack on the kind cluster, from the official image. The kind overlay names it too.
	KindVault = "2.0.4"
	// KindVaultRef is the image of KindVault.
	KindVaultRef = "docker.io/hashicorp/vault:" + KindVault
	// CondaVault replaces KindVault on a kind cluster without a registry. It is conda-forge's newest build of the
	// same minor version. It cannot be the default, because its official image requires IPC_LOCK.
	CondaVault = "2.0.1"
	// PortableVault is a version that starts in a restricted pod both as the official image and as conda-forge's
	// build. It is for images whose tag is all that identifies the build.
	PortableVault = "1.21.4"
	// PortableVaultRef is the image of PortableVault.
	PortableVaultRef = "docker.io/hashicorp/vault:" + PortableVault
)

// ErrVaultUnavailable means that no allowed source supplies the requested version of Vault.
var ErrVaultUnavailable = errors.New("not available")

// VaultSource is where a build of Vault comes from.
type VaultSource string

// The sources of Vault, in order of preference.
const (
	OfficialImage VaultSource = "official image"
	CondaForge    VaultSource = "conda-forge's build"
)

// VaultBuild identifies one build of Vault.
type VaultBuild struct {
	Version string
	Source  VaultSource
	// Package is conda-forge's build string, such as hfc2019e_0.
	Package string
}

// Ref is the name of the build's image.
func (b VaultBuild) Ref() string { return VaultImage(b.Version) }

// String describes the build for reports, without its version.
func (b VaultBuild) String() string {
	if b.Source == CondaForge {
		return string(b.Source) + " " + b.Package
	}
	return string(b.Source)
}

// VaultImage is the name of Vault's image of a version.
func VaultImage(version string) string { return withTag(DefaultVaultRef, version) }

// releaseVersion is strict because a version becomes part of paths, image tags and package specs.
var releaseVersion = regexp.MustCompile(`^(0|[1-9]\d{0,3})(\.(0|[1-9]\d{0,3})){2}$`)

// CheckVaultVersion returns an error unless version has the form of a Vault release.
func CheckVaultVersion(version string) error {
	if !releaseVersion.MatchString(version) {
		return fmt.Errorf("invalid Vault version %q: use MAJOR.MINOR.PATCH, such as %s", version, DefaultVault)
	}
	return nil
}

// Vault supplies the image of exactly this version of Vault; Set.Vault identifies the build. Pull uses the
// official image, Build uses conda-forge's build, and Auto the first of those that is available. If none is, the error
// wraps ErrVaultUnavailable.
func (b *Builder) Vault(ctx context.Context, mode Mode, version string) (Set, error) {
	if err := CheckVaultVersion(version); err != nil {
		return Set{}, err
	}
	r, err := b.start(ctx)
	if err != nil {
		return Set{}, err
	}
	defer r.unlock()
	return r.vault(ctx, mode, version)
}

// VaultProgram is like Vault, for running Vault on this machine. An image that is built has only the layer
// with /bin/vault, because the other layers require root.
func (b *Builder) VaultProgram(ctx context.Context, mode Mode, version string) (Image, error) {
	if err := CheckVaultVersion(version); err != nil {
		return Image{}, err
	}
	r, err := b.start(ctx)
	if err != nil {
		return Image{}, err
	}
	defer r.unlock()
	return r.vaultProgram(ctx, mode, version)
}

func (r *run) vaultProgram(ctx context.Context, mode Mode, version string) (Image, error) {
	full, _, err := r.findVault(ctx, mode, version)
	if err != nil {
		return Image{}, err
	}
	image := full.load[0]
	image.layers = image.layers[len(image.layers)-1:]
	if err := r.supply(ctx, full.what, image.layers...); err != nil {
		return Image{}, err
	}
	return image.image()
}

// vaultSources are the sources that each mode allows.
var vaultSources = map[Mode][]VaultSource{
	"":    {OfficialImage, CondaForge},
	Auto:  {OfficialImage, CondaForge},
	Pull:  {OfficialImage},
	Build: {CondaForge},
}

func (r *run) vault(ctx context.Context, mode Mode, version string) (Set, error) {
	if r.pullOnly && mode != Build {
		mode = Pull // conda-forge supplies only the program, without a base image
	}
	p, build, err := r.findVault(ctx, mode, version)
	if err != nil {
		return Set{}, err
	}
	// The version exists, so a failure here is no reason to try another source.
	if err := r.make(ctx, p); err != nil {
		return Set{}, simplifyError(err)
	}
	set, err := p.set()
	set.Vault = build
	return set, err
}

// findVault returns the plan of the first source that has the version.
func (r *run) findVault(ctx context.Context, mode Mode, version string) (*plan, VaultBuild, error) {
	var reasons []string
	for _, source := range vaultSources[mode] {
		p, build, err := r.fetchVault(ctx, mode, source, version)
		if err == nil {
			return p, build, nil
		}
		if err = simplifyError(err); failsEverySource(ctx, err) {
			return nil, VaultBuild{}, err
		}
		r.log.Debug("a source does not supply this version of Vault", "source", source, "version", version, "reason", err)
		reasons = append(reasons, fmt.Sprintf("%s: %s", source, strings.Join(strings.Fields(err.Error()), " ")))
	}
	return nil, VaultBuild{}, fmt.Errorf("version %s of Vault is %w (%s). --images auto supplies any release if its "+
		"registry is reachable, and %s and conda-forge's other versions if micromamba, mamba or conda is installed",
		version, ErrVaultUnavailable, strings.Join(reasons, "; "), strings.Join(slices.Sorted(maps.Keys(condaPins)), ", "))
}

// fetchVault downloads a version from a source and returns the plan that completes its image.
func (r *run) fetchVault(ctx context.Context, mode Mode, source VaultSource, version string) (*plan, VaultBuild, error) {
	p, err := r.planVault(source, version)
	if err != nil {
		return nil, VaultBuild{}, err
	}
	if source == OfficialImage {
		return p, VaultBuild{Version: version, Source: source}, r.pullImage(ctx, mode, p.load[0])
	}
	build, err := r.installVault(ctx, version)
	return p, build, err
}

// installVault installs conda-forge's build of a version, unless it is cached.
func (r *run) installVault(ctx context.Context, version string) (VaultBuild, error) {
	program := condaVault(version)
	if err := r.download(ctx, program); err != nil {
		return VaultBuild{}, err
	}
	build, err := condaBuildString(program)
	return VaultBuild{Version: version, Source: CondaForge, Package: build}, err
}

// download makes one component on its own, so that a missing version is reported before the rest of
// its image is built.
func (r *run) download(ctx context.Context, c *component) error {
	p := newPlan(c.String())
	if err := p.settle(r, []*component{c}); err != nil || r.store.has(c.name, c.key) {
		return err
	}
	return r.make(ctx, p)
}

// planVault plans the image of a version. Vault's own layer is the last one. Components have the version in
// their names, because the cache keeps one entry for each name.
func (r *run) planVault(source VaultSource, version string) (*plan, error) {
	var image spec
	switch {
	case source == OfficialImage:
		image = r.pulledVault(version)
	case version == KindVault:
		// A query would delay every run without a registry, and a later build would be used without a pinned checksum.
		return nil, fmt.Errorf("its newest known version is %s", CondaVault)
	default:
		image = newCatalogue(r.root).condaImage(version)
	}
	return r.planArchive("Vault "+version, "vault-"+version+"-archive", image)
}

// VaultsWithoutRegistry returns the versions of Vault that a mode is known to supply on this machine without a registry.
func VaultsWithoutRegistry(mode Mode) []string {
	if !slices.Contains(vaultSources[mode], CondaForge) || condaClient() == "" {
		return nil
	}
	return slices.Sorted(maps.Keys(condaPins))
}

// condaPins are the versions of Vault that the project tests.
var condaPins = map[string]condaPackage{
	"1.19.0": {"vault", "1.19.0", "ha770c72_0", "6f3ad82e6fc3bc10651a27a8e6c60d62d37e1a8de2e12149397b5e27335f8324"},
	"1.21.4": {"vault", "1.21.4", "hfc2019e_0", "bf36e0d86fe7df75851955037453084268d7209286ed57fb0f19c5c53b6dc1e4"},
	"2.0.1":  {"vault", "2.0.1", "hfc2019e_0", "c76ca68dffd0ef1a685e5261e1e4ab9b40afc7e45ddc599b39cd65eddaef3f95"},
}

// condaVault is the layer with conda-forge's build of a version of Vault.
func condaVault(version string) *component {
	p, pinned := condaPins[version]
	if !pinned {
		p = condaPackage{name: "vault", version: version}
	}
	return condaProgram(p, "/bin/vault")
}

// condaImage is the image of conda-forge's build of Vault.
func (c catalogue) condaImage(version string) spec {
	return c.vaultImage(version, c.loader, condaVault(version))
}
