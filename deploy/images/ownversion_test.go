package images

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

var releaseSources = flag.String("release-sources", "", "directory with the sources of a release, whose digest TestOwnVersionChangesWithSources logs")

// imageRelease records the tag that a release gave our images and what they were built from.
type imageRelease struct{ commit, version, digest string }

// imageReleases are recorded here because a module download has no git history. To get the digest
// of a new release:
//
//	git archive --prefix=release/ COMMIT | tar -x -C /tmp
//	go test ./deploy/images -v -run OwnVersionChangesWithSources -args -release-sources /tmp/release
var imageReleases = []imageRelease{
	{"587d857", "v0.1.0", "a52786a93ebfbf57886700a5a146fb4e99cf39e8"},
	{"9dbfe9e", "v0.1.0", "6dcca57b22aeb895bdb7019e386a0353aceec8ac"},
	{"7c409fb", "v0.2.0", "7a902296a5c89d069efc053dde6bb6efbe7c29da"},
	{"994a0ac", "v0.3.0", "a69fc4ac973546bf226d0f3f7bd6e9c8a1919185"},
	{"56bb42a", "v0.4.0", "235723cf3630c2b16caa753b91d9b8b4d35acdfb"},
	{"632afa0", "v0.5.0", "1bb834ea61907a5d29f0c748f78cf91344a45981"},
	{"1455cd5", "v0.7.0", "cb6ac90463663368e94fe44773914f473250a8d4"},
	{"2a22b93b", "v0.8.0", "592614cb62d1c045f6aec18d6bed0584f444df4c"},
	{"f58192fb", "v0.9.0", "24c0ff6d336bbc137d067150af4fac4972ac4d00"},
	{"86b15dfc", "v0.10.0", "14163e67ab83271003679c3cbe4ad62e089e5ef6"},
	{"fa104aa0", "v0.11.0", "6d7ceb91c4c13ba4a8c716abb01e1be89f787510"},
	{"fc38991a", "v0.12.0", "ad296910e583b78c2693ded94ce9bc7265546734"},
}

// ownSources lists the files and embedded directories below root that our images are built from.
func ownSources(t *testing.T, root string) []string {
	t.Helper()
	// The suites are never cached, so their component lists no files.
	files, err := sources(root, modulePath, filepath.Join(root, "suites"))
	if err != nil {
		t.Fatal(err)
	}
	specs := publishableSpecs(root)
	for _, ref := range OwnImages() {
		image, ok := specs[ref]
		if !ok {
			t.Fatalf("image %s has no recipe", ref)
		}
		for _, layer := range image.layers {
			if layer.version != OwnVersion {
				continue
			}
			if layer.missing != nil {
				t.Fatal(layer.missing)
			}
			files = append(files, layer.files...)
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

func ownDigest(t *testing.T, root string) string {
	t.Helper()
	h := newHasher()
	for _, file := range ownSources(t, root) {
		if err := h.path(root, file); err != nil {
			t.Fatal(err)
		}
	}
	return h.sum()
}

// checkOwnVersion returns an error if a release published other sources under the same tag.
func checkOwnVersion(version, digest string, releases []imageRelease) error {
	for _, r := range releases {
		if r.version == version && r.digest != digest {
			return fmt.Errorf("the sources of our images differ from release %s, but their tag is still %s, so nodes would run the old images: raise OwnVersion in deploy/images/versions.go", r.commit, version)
		}
	}
	return nil
}

func TestOwnVersionChangesWithSources(t *testing.T) {
	if *releaseSources != "" {
		t.Logf("digest of %s: %s", *releaseSources, ownDigest(t, *releaseSources))
	}
	if err := checkOwnVersion(OwnVersion, ownDigest(t, Checkout()), imageReleases); err != nil {
		t.Error(err)
	}
}

// TestChangedSourcesRequireNewVersion treats the working tree as a release and changes a copy of it.
func TestChangedSourcesRequireNewVersion(t *testing.T) {
	checkout, root := Checkout(), t.TempDir()
	for _, source := range ownSources(t, checkout) {
		err := filepath.WalkDir(source, func(file string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			content, err := os.ReadFile(file)
			write(t, filepath.Join(root, strings.TrimPrefix(file, checkout)), string(content))
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	releases := []imageRelease{{"planted", "v1.0.0", ownDigest(t, checkout)}}
	write(t, filepath.Join(root, "bootstrap/new_test.go"), "package main\n")
	if err := checkOwnVersion("v1.0.0", ownDigest(t, root), releases); err != nil {
		t.Fatalf("only a test was added: %v", err)
	}
	for _, name := range []string{
		"bootstrap/main.go", "pkg/probe/cmd/prober/main.go", "fixtures/network/cmd/network/main.go",
		"fixtures/secretmanager/cmd/secretmanager/main.go", "fixtures/tenant/cmd/tenantapp/main.go", "suites/internal/run/profiles.yaml", "go.sum",
		"bootstrap/internal/supervisor/watch.go",
	} {
		file := filepath.Join(root, name)
		original, err := os.ReadFile(file)
		if err != nil {
			t.Fatalf("the digest does not cover %s: %v", name, err)
		}
		write(t, file, string(original)+"\n")
		digest := ownDigest(t, root)
		if checkOwnVersion("v1.0.0", digest, releases) == nil {
			t.Errorf("%s changed, and the released version is still accepted", name)
		}
		if err := checkOwnVersion("v1.1.0", digest, releases); err != nil {
			t.Errorf("%s and the version changed: %v", name, err)
		}
		write(t, file, string(original))
	}
}

// TestOwnImagesAreNamedWithOwnVersion finds stale tags. Manifests, documentation and packages that
// cannot import this one spell the version out.
func TestOwnImagesAreNamedWithOwnVersion(t *testing.T) {
	reference := regexp.MustCompile(`vaultproof/[a-z]+:v[0-9]+\.[0-9]+\.[0-9]+`)
	repositories := map[string]bool{}
	for _, ref := range OwnImages() {
		repositories[strings.TrimSuffix(strings.TrimPrefix(ref, "docker.io/"), ":"+OwnVersion)] = true
	}
	module, found := os.DirFS(Checkout()), 0
	err := fs.WalkDir(module, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case testutil.Generated(entry), entry.IsDir() && entry.Name() == "testdata":
			return fs.SkipDir
		case strings.HasSuffix(name, "_test.go") || !slices.Contains([]string{".go", ".md", ".tf", ".yaml", ".yml"}, path.Ext(name)):
			return nil
		}
		text, err := fs.ReadFile(module, name)
		for _, ref := range reference.FindAllString(string(text), -1) {
			repository, tag, _ := strings.Cut(ref, ":")
			if !repositories[repository] {
				continue
			}
			found++
			if tag != OwnVersion {
				t.Errorf("%s names %s, want %s:%s", name, ref, repository, OwnVersion)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if found == 0 {
		t.Error("no file names one of our images")
	}
}
