package installer

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Patch is an entry of patches, with the fields that it has in a kustomization.
type Patch struct {
	Patch  string            `yaml:"patch"`
	Path   string            `yaml:"path"`
	Target stack.PatchTarget `yaml:"target"`

	loaded stack.Patch
}

// loadPatches reads the patches' files, relative to dir, and rejects malformed patches.
func (s Settings) loadPatches(dir string, source *bounded.Source) error {
	for i := range s.Patches {
		patch, field := &s.Patches[i], fmt.Sprintf("patches[%d]", i)
		name := field
		if patch.Path != "" {
			name += " (" + patch.Path + ")"
		}
		text, err := patch.text(dir)
		patch.loaded = stack.Patch{Text: text, Target: patch.Target, Origin: source.Errorf(field, "%s", name).Error()}
		if err == nil {
			err = patch.loaded.Check()
		}
		if err != nil {
			return source.Errorf(field, "%s: %v", name, err)
		}
	}
	return nil
}

func (p Patch) text(dir string) (string, error) {
	if (p.Patch == "") == (p.Path == "") {
		return "", errors.New("set either patch or path")
	}
	if p.Path == "" {
		return p.Patch, nil
	}
	content, err := bounded.ReadFile(bounded.Resolve(dir, p.Path), largestFile)
	if err != nil {
		return "", err
	}
	return bounded.Text(content)
}

func (s Settings) loadedPatches() (patches []stack.Patch) {
	for _, patch := range s.Patches {
		patches = append(patches, patch.loaded)
	}
	return patches
}

// ReadPatches returns the patches of a settings file, which needs no other field.
func ReadPatches(path string) ([]stack.Patch, error) {
	s, _, err := read(path)
	if err == nil && len(s.Patches) == 0 {
		err = fmt.Errorf("%s has no patches: add them as `vaultproof deploy --example` shows", path)
	}
	return s.loadedPatches(), err
}

// Preview returns the patched manifests for inspection, with placeholders for the key store and the API server.
func Preview(opts stack.Options) ([]byte, error) {
	opts.Custody = stack.Custody{Project: "any", Audience: googleAudience, CIDRs: []string{googleNetwork}}
	opts.Disposable = true // these manifests are never applied
	objects, err := stack.Manifests(opts, []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:6443")})
	if err != nil {
		return nil, err
	}
	return objects.YAML()
}

// Manifests returns the objects that Apply would write for Vault, as YAML. It omits Secrets and add-ons.
func (d Deployment) Manifests(ctx context.Context, config *rest.Config) ([]byte, error) {
	changes, err := stack.Changes(ctx, config, d.Stack)
	if err != nil {
		return nil, err
	}
	var objects kube.Objects
	for _, change := range changes {
		if change.Object.GetKind() != "Secret" {
			objects = append(objects, change.Object)
		}
	}
	return printable(objects)
}
