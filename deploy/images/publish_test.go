package images

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// named matches the image references in manifests and in Go code, by file extension.
var named = map[string]*regexp.Regexp{
	".yaml": regexp.MustCompile(`image: ["']?([^\s"'{}$]+)`),
	".go":   regexp.MustCompile(`"((?:vaultproof|registry\.k8s\.io)/[a-z]+:v?[0-9.]+)"`),
}

// An image that is not published would be pulled from its upstream registry, which an air-gapped cluster cannot reach.
func TestEveryImageThatIsNamedIsPublished(t *testing.T) {
	var published []string
	for _, p := range Publishable() {
		published = append(published, kube.OfficialName(p.Ref))
	}
	// These are used only on the kind cluster's machine, or in a pipeline.
	elsewhere := []string{
		kube.OfficialName(SecretManagerRef), kube.OfficialName(NodeRef), "golang:1.27", "checkout:test", "orders:test",
		// The recipes are examples, for which users choose their own images.
		"rsyslog:8", "rclone/rclone:1.73.3",
	}
	found := map[string]bool{}
	for _, tree := range []string{"..", "../../pkg", "../../suites"} {
		err := filepath.WalkDir(tree, func(path string, entry fs.DirEntry, err error) error {
			if path == filepath.FromSlash("../../suites/internal/e2e") || filepath.Base(path) == "testdata" { // test code, which users do not deploy
				return fs.SkipDir
			}
			if err == nil && testutil.Generated(entry) || filepath.Base(path) == "tutorial" || path == "../images" { // only on kind
				return fs.SkipDir
			}
			if err != nil || entry.IsDir() || strings.HasSuffix(path, "_test.go") || named[filepath.Ext(path)] == nil {
				return err
			}
			text, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			for _, match := range named[filepath.Ext(path)].FindAllStringSubmatch(string(text), -1) {
				image := kube.OfficialName(match[1])
				found[image] = true
				if !slices.Contains(published, image) && !slices.Contains(elsewhere, image) {
					t.Errorf("%s names %s, which `images push` does not push", path, image)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []string{DefaultVaultRef, BootstrapRef, DefaultTraefikRef, ProberRef, SuitesRef} {
		if !found[kube.OfficialName(want)] {
			t.Errorf("nothing was found that names %s: are the sources read as they should be?", want)
		}
	}
}

// toArch returns the result of forArch for a buildable image, without building it.
func toArch(t *testing.T, ref, arch string) (spec, error) {
	t.Helper()
	r := &run{root: Checkout(), store: store{dir: t.TempDir()}}
	original, can := publishableSpecs(r.root)[ref]
	if !can {
		t.Fatalf("%s cannot be built", ref)
	}
	return original.forArch(r, arch, map[string]*component{})
}

func TestImagesOfAnotherArchitecture(t *testing.T) {
	other := Architectures[0]
	if other == runtime.GOARCH {
		other = Architectures[1]
	}
	for _, p := range Publishable() {
		if p.Kind {
			continue
		}
		p.Ref = cmp.Or(Substitutes[p.Ref], p.Ref)
		own, err := toArch(t, p.Ref, runtime.GOARCH)
		if err != nil {
			t.Errorf("%s for this machine: %v", p.Ref, err)
			continue
		}
		foreign, err := toArch(t, p.Ref, other)
		if p.Ref == ChaosDaemonRef || p.Ref == PortableVaultRef || p.Ref == TraefikRef {
			if err == nil {
				t.Errorf("%s requires a machine of its own architecture, but a cross-build was planned", p.Ref)
			}
			continue
		}
		if p.Ref == PauseRef && crossCompilers[other].check() != nil {
			continue // requires a C cross-compiler
		}
		if err != nil {
			t.Errorf("%s for %s: %v", p.Ref, other, err)
			continue
		}
		for i, layer := range foreign.layers {
			neutral := layer.name == "certificates" || layer.name == "suites"
			if same := layer.key == own.layers[i].key; same != neutral {
				t.Errorf("%s: layer %s has one key for both architectures: %v", p.Ref, layer.name, same)
			}
		}
	}
}

// TestProgramsAreCompiledForTheirArchitecture uses a fake compiler that records the requested architecture.
func TestProgramsAreCompiledForTheirArchitecture(t *testing.T) {
	testutil.FakeProgram(t, "go", "#!/bin/sh\nwhile [ \"$1\" != -o ]; do shift; done\necho \"for $GOARCH\" >\"$2\"\n")
	t.Setenv("GOARCH", "of nobody")
	root := module(t, "cmd/x/main.go", "package main\n\nfunc main() {}\n")
	other := Architectures[0]
	if other == runtime.GOARCH {
		other = Architectures[1]
	}
	for name, program := range map[string]*component{"x": ownBinary(root, "x", "cmd/x").published(other), "suites": suites(root, "").published(other)} {
		s := spec{ref: "docker.io/vaultproof/x:v1", arch: other, layers: []*component{program}}
		image, err := s.makeIn(t.Context(), t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		config, err := image.img.ConfigFile()
		if err != nil || config.Architecture != other {
			t.Errorf("the image of %s is for %s (%v), want %s", name, config.Architecture, err, other)
		}
		dir := t.TempDir()
		if err := image.Programs(dir, "/usr/local/bin/"+name); err != nil {
			t.Fatal(err)
		}
		if text, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(text) != "for "+other+"\n" {
			t.Errorf("%s is compiled %q (%v), want it for %s", name, text, err, other)
		}
	}
}
