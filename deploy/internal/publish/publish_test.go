package publish

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/google/go-containerregistry/pkg/v1/validate"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/internal/sbom"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// aRegistry starts a local registry and returns its host.
func aRegistry(t *testing.T) string {
	t.Helper()
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0)), registry.WithReferrersSupport(true)))
	t.Cleanup(server.Close)
	return strings.TrimPrefix(server.URL, "http://")
}

func anImage(t *testing.T, arch string) v1.Image {
	t.Helper()
	img, err := random.Image(64, 2)
	if err != nil {
		t.Fatal(err)
	}
	config, err := img.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	config.OS, config.Architecture = "linux", arch
	if arch == unknown {
		config.OS = unknown
	}
	if img, err = mutate.ConfigFile(img, config); err != nil {
		t.Fatal(err)
	}
	return img
}

// official pushes an index with an image and an attestation for each architecture.
func official(t *testing.T, ref string, archs ...string) v1.ImageIndex {
	t.Helper()
	index := v1.ImageIndex(mutate.IndexMediaType(empty.Index, types.OCIImageIndex))
	for _, arch := range archs {
		img := anImage(t, arch)
		digest, err := img.Digest()
		if err != nil {
			t.Fatal(err)
		}
		index = mutate.AppendManifests(index,
			mutate.IndexAddendum{Add: img, Platform: &v1.Platform{OS: "linux", Architecture: arch}},
			mutate.IndexAddendum{Add: anImage(t, unknown),
				Platform: &v1.Platform{OS: unknown, Architecture: unknown}, Annotations: map[string]string{about: digest.String()}})
	}
	if err := remote.WriteIndex(reference(t, ref), index); err != nil {
		t.Fatal(err)
	}
	return index
}

func reference(t *testing.T, ref string) name.Reference {
	t.Helper()
	parsed, err := name.ParseReference(ref)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

func digestOf(t *testing.T, of interface{ Digest() (v1.Hash, error) }) string {
	t.Helper()
	digest, err := of.Digest()
	if err != nil {
		t.Fatal(err)
	}
	return digest.String()
}

// pulledBack pulls an index and validates all of its content.
func pulledBack(t *testing.T, ref string) *v1.IndexManifest {
	t.Helper()
	index, err := remote.Index(reference(t, ref))
	if err != nil {
		t.Fatal(err)
	}
	if err := validate.Index(index); err != nil {
		t.Errorf("%s: %v", ref, err)
	}
	manifest, err := index.IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	return manifest
}

func TestCopies(t *testing.T) {
	from, to := aRegistry(t), aRegistry(t)
	complete := official(t, from+"/hashicorp/vault:1.21.1", "amd64", "arm64")
	official(t, from+"/traefik:v3", "amd64", "s390x", "arm64")
	official(t, from+"/pause:3", "amd64", "s390x")
	official(t, from+"/old:1", "s390x")
	if err := remote.Write(reference(t, from+"/alone:1"), anImage(t, "amd64")); err != nil {
		t.Fatal(err)
	}
	for ref, c := range map[string]struct {
		manifests int
		platforms string
		skipped   string
		refusal   string
	}{
		"docker.io/hashicorp/vault:1.21.1": {manifests: 4, platforms: "linux/amd64 linux/arm64"},
		"docker.io/library/traefik:v3":     {manifests: 4, platforms: "linux/amd64 linux/arm64"},
		"registry.k8s.io/pause:3":          {manifests: 2, platforms: "linux/amd64", skipped: "skipped arm64"},
		"ghcr.io/alone:1":                  {manifests: 1, platforms: "linux/amd64", skipped: "skipped arm64"},
		"ghcr.io/old:1":                    {refusal: "for any of these architectures: amd64, arm64"},
		"ghcr.io/gone:1":                   {refusal: "pulling the image"},
	} {
		var printed strings.Builder
		o := Options{Registry: to + "/vaults", From: from, Archs: []string{"amd64", "arm64"}, Out: &printed}
		locked, err := o.push(t.Context(), ref, nil)
		if c.refusal != "" {
			if err == nil || !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("%s: %v, want %q", ref, err, c.refusal)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", ref, err)
			continue
		}
		if got := strings.Join(locked.Platforms, " "); got != c.platforms || !strings.Contains(printed.String(), c.skipped) {
			t.Errorf("%s has platforms %s, and the output is %q", ref, got, printed.String())
		}
		copied := to + "/vaults/" + ref[strings.Index(ref, "/")+1:]
		copied = strings.Replace(copied, "library/", "", 1)
		if got := pulledBack(t, copied+"@"+locked.Digest).Manifests; len(got) != c.manifests {
			t.Errorf("%s has %d manifests, want %d", ref, len(got), c.manifests)
		}
		if strings.Contains(ref, "vault:") && locked.Digest != digestOf(t, complete) {
			t.Errorf("%s was copied in full, but its digest is %s, want %s", ref, locked.Digest, digestOf(t, complete))
		}
	}
}

func TestAFailedCopyPushesNoSubstitute(t *testing.T) {
	limited := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	defer limited.Close()
	lock, err := Push(t.Context(), Options{
		Registry: aRegistry(t), From: strings.TrimPrefix(limited.URL, "http://"), Only: []string{"hashicorp/vault"},
		Mode: images.Auto, Builder: &images.Builder{Cache: t.TempDir()}, Out: io.Discard,
	})
	testutil.WantError(t, "status 429", err, "--images build pushes substitutes")
	if len(lock.Images) > 0 {
		t.Errorf("it pushed %v", lock.Images)
	}
}

func TestPushingBuiltImages(t *testing.T) {
	to := aRegistry(t)
	var printed strings.Builder
	o := Options{Registry: to, Out: &printed}
	made := []images.Variant{{Arch: "amd64", Image: anImage(t, "amd64")}, {Arch: "arm64", Image: anImage(t, "arm64")}}
	locked, err := o.push(t.Context(), images.ProberRef, made)
	if err != nil {
		t.Fatal(err)
	}
	again, err := o.push(t.Context(), images.ProberRef, made)
	if err != nil || again.Digest != locked.Digest {
		t.Errorf("the second time it is %s (%v), want %s", again.Digest, err, locked.Digest)
	}
	at := to + "/vaultproof/prober"
	manifest := pulledBack(t, at+":"+images.OwnVersion)
	if len(manifest.Manifests) != 2 {
		t.Fatalf("the index has %d images, want 2", len(manifest.Manifests))
	}
	for _, d := range manifest.Manifests {
		referrers, err := remote.Referrers(reference(t, at+"@"+d.Digest.String()).(name.Digest))
		if err != nil {
			t.Fatal(err)
		}
		list, err := referrers.IndexManifest()
		if err != nil || len(list.Manifests) != 1 || list.Manifests[0].ArtifactType != sbom.MediaType {
			t.Errorf("the referrers of the image for %s are %+v (%v), want one SBOM", d.Platform, list, err)
		}
	}
	made[1] = images.Variant{Arch: "arm64", Err: io.ErrUnexpectedEOF}
	if one, err := o.push(t.Context(), images.ProberRef, made); err != nil || len(one.Platforms) != 1 || !strings.Contains(printed.String(), "skipped arm64: unexpected EOF") {
		t.Errorf("with one variant missing, got platforms %v (%v) and output %q", one.Platforms, err, printed.String())
	}
	made[0] = made[1]
	if _, err := o.push(t.Context(), images.ProberRef, made); err == nil {
		t.Error("pushing succeeded without any variant")
	}
}

func TestInvalidOptionsFailBeforeBuilding(t *testing.T) {
	for name, c := range map[string]struct {
		o    Options
		want string
	}{
		"no registry":           {Options{}, "a registry is required"},
		"a folder":              {Options{Registry: "team/vault"}, "Docker Hub"},
		"a wrong source":        {Options{Registry: "localhost:1", From: "https://x.example"}, "omit the URL scheme"},
		"no such image":         {Options{Registry: "localhost:1", Only: []string{"hashicorp/vault:1"}}, "matches no image"},
		"no glob":               {Options{Registry: "localhost:1", Only: []string{"["}}, "invalid image glob"},
		"an architecture":       {Options{Registry: "localhost:1", Archs: []string{"arm"}}, `"arm"`},
		"a version to build":    {Options{Registry: "localhost:1", VaultVersion: "2.2.2", Mode: images.Build}, "--images build"},
		"one that is not there": {Options{Registry: closed(t)}, "cannot push to the registry"},
	} {
		if _, err := Push(t.Context(), c.o); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestOnly(t *testing.T) {
	for only, want := range map[string]int{"vaultproof/*": 4, "traefik,hashicorp/*": 2, "kindest/node": 1, "traefik:v3.7.1": 1} {
		if refs, err := (Options{Only: strings.Split(only, ",")}).chosen(); err != nil || len(refs) != want {
			t.Errorf("%s: %q (%v), want %d images", only, refs, err, want)
		}
	}
	all, _ := Options{}.chosen()
	if more, _ := (Options{Kind: true}).chosen(); len(more) != len(all)+4 {
		t.Errorf("a kind cluster adds %d images to %d", len(more)-len(all), len(all))
	}
}

// closed returns the address of a server that has been stopped.
func closed(t *testing.T) string {
	t.Helper()
	server := httptest.NewServer(nil)
	server.Close()
	return strings.TrimPrefix(server.URL, "http://")
}

func TestABuiltVaultIsPushedUnderItsOwnTag(t *testing.T) {
	refs := []string{images.DefaultVaultRef, images.ProberRef}
	for made, want := range map[string]string{
		images.ProberRef: images.DefaultVaultRef, images.DefaultVaultRef: images.DefaultVaultRef,
		images.PortableVaultRef: images.PortableVaultRef,
	} {
		var out strings.Builder
		got, err := Options{Out: &out}.withSubstitutes(refs, map[string][]images.Variant{made: {{Arch: "amd64"}}})
		if err != nil || !slices.Equal(got, []string{want, images.ProberRef}) {
			t.Errorf("with %s made: %v (%v)", made, got, err)
		}
		if strings.Contains(out.String(), "vault:1.21.4") != (want == images.PortableVaultRef) {
			t.Errorf("with %s made, it printed %q", made, out.String())
		}
	}
}

func TestABuiltTraefikIsPushedUnderItsOwnTag(t *testing.T) {
	for made, want := range map[string]string{images.ProberRef: images.DefaultTraefikRef, images.TraefikRef: images.TraefikRef} {
		var out strings.Builder
		got, err := Options{Out: &out}.withSubstitutes([]string{images.DefaultTraefikRef}, map[string][]images.Variant{made: {{}}})
		if err != nil || !slices.Equal(got, []string{want}) {
			t.Errorf("with %s made: %v (%v)", made, got, err)
		}
	}
}
