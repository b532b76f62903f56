package publish

import (
	"fmt"
	"log/slog"
	"os"

	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/deploy/chaosmesh"
	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/ingress/traefik"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Lock records the images pushed to a registry.
type Lock struct {
	// Registry is the registry host, with an optional path.
	Registry string `json:"registry"`
	// Images are indexed by official name, such as hashicorp/vault:1.21.1.
	Images map[string]Locked `json:"images"`
}

// Locked is one image.
type Locked struct {
	Digest string `json:"digest"`
	// Platforms lists the platforms in its index, such as linux/amd64.
	Platforms []string `json:"platforms"`
}

// Digests returns the digest of each image, in the form that the stack, ingress and chaosmesh options take.
func (l Lock) Digests() map[string]string {
	digests := map[string]string{}
	for name, image := range l.Images {
		digests[name] = image.Digest
	}
	return digests
}

// Pin configures a deployment to pull its images from the registry by digest. It ignores nil options.
func (l Lock) Pin(vault *stack.Options, ingressOpts *traefik.Options, chaos *chaosmesh.Options) {
	if vault != nil {
		vault.Registry, vault.Digests = l.Registry, l.Digests()
	}
	if ingressOpts != nil {
		ingressOpts.Registry, ingressOpts.Digests = l.Registry, l.Digests()
		if !l.has(images.DefaultTraefikRef) && l.has(images.TraefikRef) {
			ingressOpts.Version = images.TraefikVersion
			slog.Warn("the lock file has only a Traefik that lacks security fixes: run `vaultproof images push` again",
				"version", images.TraefikVersion, "fixed", images.DefaultTraefik)
		}
	}
	if chaos != nil {
		chaos.Registry, chaos.Digests = l.Registry, l.Digests()
	}
}

func (l Lock) has(ref string) bool { return l.Images[kube.OfficialName(ref)].Digest != "" }

// Keep adds the images from an earlier push to the same registry that this push did not include.
func (l Lock) Keep(earlier Lock) {
	if earlier.Registry != l.Registry {
		return
	}
	for name, image := range earlier.Images {
		if _, there := l.Images[name]; !there {
			l.Images[name] = image
		}
	}
}

const lockHead = "# The images that `vaultproof images push` pushed, with their digests.\n"

// YAML encodes the lock file.
func (l Lock) YAML() ([]byte, error) {
	text, err := yaml.Marshal(l)
	if err != nil {
		return nil, fmt.Errorf("writing the lock file: %w", err)
	}
	return append([]byte(lockHead), text...), nil
}

// ReadLock reads a lock file.
func ReadLock(path string) (Lock, error) {
	var l Lock
	text, err := os.ReadFile(path)
	if err != nil {
		return l, fmt.Errorf("reading the lock file: %w", err)
	}
	if err := yaml.UnmarshalStrict(text, &l); err != nil {
		return l, fmt.Errorf("%s is not a lock file from `vaultproof images push`: %w", path, err)
	}
	if l.Registry == "" || len(l.Images) == 0 {
		return l, fmt.Errorf("%s has no registry or no images: recreate it with `vaultproof images push`", path)
	}
	return l, kube.CheckRegistry(l.Registry)
}
