// Package publish pushes images to the user's registry as multi-architecture indexes, under their official names and
// each with an SBOM.
package publish

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/internal/sbom"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Options configure Push.
type Options struct {
	// Registry is the destination, with an optional path.
	Registry string
	// Archs are the architectures; empty means all of images.Architectures.
	Archs []string
	// From is a mirror of the third-party images, with an optional path. They default to their upstream registries.
	From string
	// Kind adds the images of a kind cluster.
	Kind bool
	// Only limits the push to images whose official name, without the tag, matches one of these globs, or is listed
	// with its tag. Empty means all but the optional images.
	Only []string
	// VaultVersion replaces the default Vault, and is pushed regardless of Only. It is always the official image, so
	// that a failure to copy it is an error, and no local build takes its place.
	VaultVersion string
	// Mode Build pushes substitutes for the third-party images. Any other mode copies them, or fails.
	Mode images.Mode
	// Builder builds the images.
	Builder *images.Builder
	// Out receives one line for each image.
	Out io.Writer
}

// Push pushes the images and returns their lock. A missing architecture is reported but is not an error. An image
// that is unavailable for all architectures is an error, which is returned after the others are pushed. A repeated
// push uploads only what changed.
func Push(ctx context.Context, o Options) (Lock, error) {
	lock := Lock{Registry: strings.TrimSuffix(o.Registry, "/"), Images: map[string]Locked{}}
	if o.Registry == "" {
		return lock, errors.New("a registry is required: vaultproof images push registry.example.com/vault")
	}
	if err := errors.Join(kube.CheckRegistry(o.Registry), kube.CheckRegistry(o.From)); err != nil {
		return lock, err
	}
	if len(o.Archs) == 0 {
		o.Archs = images.Architectures
	}
	for _, arch := range o.Archs {
		if !slices.Contains(images.Architectures, arch) {
			return lock, fmt.Errorf("unsupported architecture %q: use a comma-separated list of %s", arch, strings.Join(images.Architectures, ", "))
		}
	}
	if o.VaultVersion != "" && o.Mode == images.Build {
		return lock, errors.New("--vault-version copies the official image, and cannot be combined with --images build")
	}
	refs, err := o.chosen()
	if err != nil {
		return lock, err
	}
	if err := o.mayPush(refs[0]); err != nil {
		return lock, err
	}
	var failed []error
	pushAll := func(refs []string, made map[string][]images.Variant) error {
		for _, ref := range refs {
			official := kube.OfficialName(ref)
			locked, err := o.push(ctx, ref, made[ref])
			if ctx.Err() != nil {
				return fmt.Errorf("pushing %s: %w", official, ctx.Err())
			}
			if err != nil {
				failed = append(failed, fmt.Errorf("%s was not pushed: %w", official, err))
				continue
			}
			name, _, _ := strings.Cut(official, "@")
			lock.Images[name] = locked
		}
		return nil
	}
	if o.VaultVersion != "" {
		vault := images.VaultImage(o.VaultVersion)
		refs = slices.DeleteFunc(refs, func(ref string) bool { return ref == vault || ref == images.DefaultVaultRef })
		err = pushAll([]string{vault}, nil)
	}
	if err == nil && len(refs) > 0 {
		err = o.Builder.Publish(ctx, o.Mode, refs, o.Archs, func(made map[string][]images.Variant) error {
			refs, err := o.withSubstitutes(refs, made)
			if err != nil {
				return err
			}
			return pushAll(refs, made)
		})
	}
	err = errors.Join(append([]error{err}, failed...)...)
	if errors.Is(err, errPull) && o.Mode != images.Build {
		err = fmt.Errorf("%w\nRun the command again, or pass --registry with a mirror. For a test cluster only, "+
			"--images build pushes substitutes, which lack security fixes", err)
	}
	return lock, err
}

// withSubstitutes replaces each of refs for which the builder made a substitute. That is pushed under its own tag.
func (o Options) withSubstitutes(refs []string, made map[string][]images.Variant) (pushed []string, _ error) {
	var notices strings.Builder
	for _, ref := range refs {
		if ref == images.KindVaultRef && made[images.PortableVaultRef] != nil {
			continue // only its registry has it
		}
		substitute := images.Substitutes[ref]
		if made[substitute] != nil {
			fmt.Fprintf(&notices, "--images build replaces %s with a local build of %s, which lacks security fixes: "+
				"deploy it with the lock file as digests\n", kube.OfficialName(ref), kube.OfficialName(substitute))
			ref = substitute
		}
		if !slices.Contains(pushed, ref) {
			pushed = append(pushed, ref)
		}
	}
	_, err := io.WriteString(o.Out, notices.String())
	return pushed, err
}

// chosen returns the references of the images to push.
func (o Options) chosen() (refs []string, err error) {
	for _, p := range images.Publishable() {
		official := kube.OfficialName(p.Ref)
		name, _ := kube.SplitTag(official)
		wanted := len(o.Only) == 0 && (!p.Kind || o.Kind)
		// These have the same names as the default Vault and Traefik.
		forKind := slices.Contains([]string{images.KindVaultRef, images.TraefikRef}, p.Ref)
		for _, glob := range o.Only {
			match, err := path.Match(glob, name)
			if err != nil {
				return nil, fmt.Errorf("invalid image glob %q: use a pattern such as vaultproof/*", glob)
			}
			wanted = wanted || glob == official || match && (!forKind || o.Kind)
		}
		if wanted {
			refs = append(refs, p.Ref)
		}
	}
	if len(refs) == 0 {
		return nil, fmt.Errorf("%s matches no image: see `vaultproof images list`, and omit the registry", strings.Join(o.Only, ","))
	}
	return refs, nil
}

// options returns the options for registry requests, which use Docker's credentials.
func options(ctx context.Context) []remote.Option {
	return []remote.Option{remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain), remote.WithUserAgent("vaultproof")}
}

// mayPush verifies push permission before the images are built, which can take an hour.
func (o Options) mayPush(ref string) error {
	to, err := name.NewTag(kube.InRegistry(o.Registry, ref))
	if err != nil {
		return fmt.Errorf("the registry %s cannot hold %s: %w", o.Registry, kube.OfficialName(ref), err)
	}
	if err := remote.CheckPushPermission(to, authn.DefaultKeychain, remote.DefaultTransport); err != nil {
		return fmt.Errorf("cannot push to the registry %s (log in with `docker login %s` or its credential helper): %w", o.Registry, to.RegistryStr(), err)
	}
	return nil
}

// push pushes one image: the built variants if there are any, or else a copy from its upstream registry.
func (o Options) push(ctx context.Context, ref string, made []images.Variant) (Locked, error) {
	to, err := name.NewTag(strings.Split(kube.InRegistry(o.Registry, ref), "@")[0])
	if err != nil {
		return Locked{}, err
	}
	var index v1.ImageIndex
	var skipped []string
	if made != nil {
		index, skipped, err = indexOf(made)
	} else {
		var dir string
		if dir, err = os.MkdirTemp("", "vaultproof-copy-"); err != nil {
			return Locked{}, fmt.Errorf("creating a temporary directory: %w", err)
		}
		defer os.RemoveAll(dir)
		index, skipped, err = o.download(ctx, ref, dir)
	}
	if err != nil {
		return Locked{}, err
	}
	if err := remote.WriteIndex(to, index, options(ctx)...); err != nil {
		return Locked{}, fmt.Errorf("pushing the image: %w", err)
	}
	locked, err := describe(ctx, to, index)
	if err != nil {
		return locked, err
	}
	line := fmt.Sprintf("%s  %s  %s", to, strings.Join(locked.Platforms, ", "), locked.Digest)
	for _, lack := range skipped {
		line += "\n  skipped " + lack
	}
	_, err = fmt.Fprintln(o.Out, line)
	return locked, err
}

// indexOf combines the variants of an image into an index, and returns those that are unavailable.
func indexOf(made []images.Variant) (index v1.ImageIndex, skipped []string, err error) {
	index = mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	var missing []error
	for _, variant := range made {
		if variant.Err != nil {
			missing = append(missing, variant.Err)
			skipped = append(skipped, variant.Arch+": "+variant.Err.Error())
			continue
		}
		packed, err := compress(variant.Image)
		if err != nil {
			return nil, nil, err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: packed, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: variant.Arch}}})
	}
	if len(missing) == len(made) {
		return nil, nil, errors.Join(missing...)
	}
	return index, skipped, nil
}

// describe attaches an SBOM to each image of a pushed index.
func describe(ctx context.Context, to name.Tag, index v1.ImageIndex) (Locked, error) {
	digest, err := index.Digest()
	if err != nil {
		return Locked{}, err
	}
	manifest, err := index.IndexManifest()
	if err != nil {
		return Locked{}, err
	}
	locked := Locked{Digest: digest.String()}
	for _, d := range manifest.Manifests {
		if d.Platform == nil || !d.MediaType.IsImage() || d.Platform.Architecture == unknown {
			continue
		}
		locked.Platforms = append(locked.Platforms, d.Platform.String())
		img, err := index.Image(d.Digest)
		if err != nil {
			return locked, err
		}
		if err := attach(ctx, to, d, img); err != nil {
			return locked, err
		}
	}
	return locked, nil
}

// attach pushes an image's SBOM as an OCI referrer, where scanners look for it.
func attach(ctx context.Context, to name.Tag, subject v1.Descriptor, img v1.Image) error {
	text, err := sbom.Of(to.String(), img)
	if err != nil {
		return err
	}
	// The config media type determines the artifact type.
	artifact := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), sbom.MediaType)
	artifact, err = mutate.AppendLayers(artifact, static.NewLayer(text, sbom.MediaType))
	if err != nil {
		return fmt.Errorf("packaging the SBOM: %w", err)
	}
	referrer := mutate.Subject(artifact, v1.Descriptor{MediaType: subject.MediaType, Digest: subject.Digest, Size: subject.Size}).(v1.Image)
	digest, err := referrer.Digest()
	if err != nil {
		return fmt.Errorf("packaging the SBOM: %w", err)
	}
	if err := remote.Write(to.Context().Digest(digest.String()), referrer, options(ctx)...); err != nil {
		return fmt.Errorf("pushing the SBOM: %w", err)
	}
	return nil
}
